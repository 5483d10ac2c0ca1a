// Tables of the research workspace: domains, the algorithms of one, and what was run.
import { html } from 'htm/preact';

import { duration, number } from '../format.js';
import { refine, route, to } from '../router.js';
import { following, usePages, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { Answer, Badge, Choice, Facts, Panel, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.research;

/** How much there is, and what could be tried next. */
export function Start() {
  const domains = useQuery('research:domains');
  const month = useQuery('research:monthly');
  const next = useQuery('research:recommendations').data?.algorithms ?? [];
  return html`<${Answer} of=${domains}>${({ domains: all }) => html`<${Answer} of=${month}>${({ totalValidations }) => html`<${Facts} of=${{
    [t.domainsTitle]: html`<a href=${to('research', null, { tab: 'domains' })}>${number(all.length)}</a>`,
    [t.algorithms]: html`<a href=${to('research', null, { tab: 'algorithms' })}>${number(all.reduce((sum, one) => sum + one.algorithms, 0))}</a>`,
    [t.thisMonth]: html`<a href=${to('research')}>${number(totalValidations)}</a>`,
  }} />`}<//>`}<//>
    ${next.length > 0 && html`<${Panel} title=${t.next}><ul class="names">${next.map((one) => html`<li><a href=${to('research', one.id, { tab: 'algorithms', domain: one.domain })}>${one.name}</a> ${number(one.quality)} %</li>`)}</ul><//>`}`;
}

export function Domains() {
  const list = useQuery('research:domains');
  return html`<${Answer} of=${list}>${({ domains }) => html`<${Table} label=${t.domainsTitle} rows=${domains} columns=${[
    [t.domain, (one) => html`<a href=${to('research', null, { tab: 'leaderboard', domain: one.id })}>${t.domains[one.id] ?? one.name}</a><p class="about">${one.description}</p>`],
    [t.algorithms, (one) => html`<a href=${to('research', null, { tab: 'algorithms', domain: one.id })}>${number(one.algorithms)}</a>`, 'number', (one) => one.algorithms],
  ]} />`}<//>`;
}

const quality = (one) => (one.quality === null ? '–' : `${number(one.quality)} %`);

/** What is known of an algorithm, and how it does. */
function Algorithm({ id, domain }) {
  const found = useQuery('research:algorithm', { id, domain: domain || undefined });
  return html`<${Answer} of=${found}>${(one) => html`<${Panel} title=${one.name}>
    <p>${one.description}</p>
    <${Facts} of=${{ [t.domain]: t.domains[one.domain], [t.kind]: one.type, ...(one.measured ? { [t.quality]: quality(one), [t.tests]: number(one.tests) } : { [t.quality]: t.sample }) }} />
  <//>`}<//>`;
}

export function Algorithms({ id }) {
  const { domain = '', type = '', of = domain } = route.value.query;
  const list = useQuery('research:algorithms', { domain: domain || undefined, type: type || undefined, limit: 1_000 });
  return html`<div class="filters"><${Choice} label=${t.domain} value=${domain} change=${(value) => refine({ domain: value })} options=${[['', t.all], ...Object.entries(t.domains)]} />
      <${Choice} label=${t.kind} value=${type} change=${(value) => refine({ type: value })} options=${[['', t.all], ...Object.entries(t.kinds)]} /></div>
    <div class=${id ? 'columns detail' : ''}><${Answer} of=${list}>${({ algorithms }) => html`<${Table} label=${t.algorithms} rows=${algorithms} isCurrent=${(one) => one.id === id && (!of || one.domain === of)} columns=${[
      [t.algorithm, (one) => html`<a href=${to('research', one.id, { ...route.value.query, of: one.domain })}>${one.name}</a> ${!one.measured && html`<${Badge}>${t.sample}<//>`}`, '', (one) => one.name],
      [t.domain, (one) => t.domains[one.domain], '', (one) => one.domain], [t.kind, (one) => one.type, '', (one) => one.type],
      [t.quality, quality, 'number', (one) => one.quality],
    ]} />`}<//>${id && html`<${Algorithm} key=${`${id} ${of}`} id=${id} domain=${of} />`}</div>`;
}

export function Runs() {
  const list = usePages('research:runs', { limit: 100 }, 'runs', following('runs'), { every: 5_000 });
  return html`<${Answer} of=${{ ...list, data: list.rows }}>${(rows) => html`<${Table} label=${t.runsTitle} rows=${rows} more=${list.more} empty=${t.noRuns} columns=${[
    [t.algorithm, (one) => one.algorithm], [t.instance, (one) => one.instance], [t.seed, (one) => one.seed?.toString(), 'number'],
    [t.objective, (one) => number(one.objective), 'number'], [t.best, (one) => (one.bestKnown === null ? '–' : number(one.bestKnown)), 'number'],
    [t.took, (one) => duration(one.tookMs), 'number'], [t.when, (one) => html`<${Time} at=${one.at} />`],
  ]} />`}<//>`;
}
