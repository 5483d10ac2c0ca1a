// Plugins: what each may do, whether it works, and its settings.
import { html } from 'htm/preact';

import { number } from '../format.js';
import { to } from '../router.js';
import { call, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { Answer, Badge, Button, Facts, Json, Page, Panel } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.plugins;
const KINDS = { running: 'good', suspended: 'warn', failed: 'bad' };
const State = ({ of }) => html`<${Badge} kind=${KINDS[of]}>${t.states[of]}<//>`;

const configure = ({ name, settings, manifest }) => fill({
  title: t.settingsOf(name),
  text: t.settingsText,
  action: texts.save,
  fields: [{ name: 'settings', label: t.settings, type: 'json', value: { ...manifest.settings, ...settings } }],
  send: (values) => call('plugins:set', { name, ...values }),
});

async function enable({ name, manifest }) {
  const may = manifest.permissions.map((permission) => t.permissions[permission]).join(' ');
  return (await confirmed(t.enableTitle(name), may, t.enable)) && call('plugins:set', { name, enabled: true });
}

const Recorded = ({ name }) => {
  const found = useQuery('plugins:recorded', { name, limit: 20 }, { every: 3_000 });
  return html`<${Answer} of=${found}>${({ entries }) => entries.length > 0 && html`<h3>${t.recorded}</h3><${Json} label=${t.recorded} value=${entries.reverse().map((entry) => JSON.stringify(entry)).join('\n')} />`}<//>`;
};

function Plugin({ of }) {
  const { name, state, problem, manifest, settings, stats, origin } = of;
  const isOff = state === 'disabled';
  return html`<${Panel} title=${name} actions=${manifest && html`
      <${Button} run=${() => configure(of)} done=${texts.saved}>${t.settings}<//>
      ${(isOff || problem) && html`<${Button} primary run=${() => enable(of)} done=${t.enabled}>${t.enable}<//>`}
      ${!isOff && html`<${Button} danger run=${() => call('plugins:set', { name, enabled: false })} done=${t.disabled}>${t.disable}<//>`}`}>
    ${problem && html`<p class="problem" role="alert">${problem}</p>`}
    ${manifest && html`<p>${manifest.description}</p>
      <${Facts} of=${{
        [t.state]: html`<${State} of=${state} />`, [t.version]: `${manifest.version} (${t.origins[origin]})`,
        [t.may]: manifest.permissions.join(', '), [t.calls]: number(stats.calls), [t.refused]: number(stats.refused),
        [t.failures]: `${number(stats.failures)}${stats.lastError ? `: ${stats.lastError}` : ''}`, [t.took]: `${number(Math.round(stats.averageUs))} µs`,
      }} />
      <h3>${t.settings}</h3><${Json} label=${t.settings} value=${{ ...manifest.settings, ...settings }} />
      ${!isOff && html`<${Recorded} name=${name} />`}`}
  <//>`;
}

export function Plugins({ id }) {
  const found = useQuery('plugins:list', undefined, { every: 3_000 });
  return html`<${Page} title=${texts.titles.plugins} about=${t.about} actions=${html`<${Button} run=${() => call('plugins:reload')} done=${t.reread}>${t.reload}<//>`}>
    <${Answer} of=${found}>${({ plugins }) => html`<div class=${id ? 'columns detail' : ''}>
      <${Table} label=${texts.titles.plugins} rows=${plugins} isCurrent=${({ name }) => name === id} columns=${[
        [t.name, ({ name }) => html`<a href=${to('plugins', name)}>${name}</a>`],
        [t.state, ({ state }) => html`<${State} of=${state} />`],
        [t.may, ({ manifest }) => manifest?.permissions.join(', ') ?? '–'],
      ]} />
      ${plugins.filter(({ name }) => name === id).map((one) => html`<${Plugin} key=${id} of=${one} />`)}
    </div>`}<//>
  <//>`;
}
