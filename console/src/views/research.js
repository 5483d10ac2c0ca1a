// The research workspace: state a claim, see why it falls, run experiments, compare, discuss, export.
import { html } from 'htm/preact';
import { useEffect, useState } from 'preact/hooks';

import { draftOf, keepDraft } from '../drafts.js';
import { number } from '../format.js';
import { refine, route, to } from '../router.js';
import { call, client, following, identity, query, usePages, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { problem } from '../ui/notices.js';
import { Answer, Badge, Button, Choice, Page, Panel, Tabs, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';
import { Projects } from './projects.js';
import { Failures } from './research-failures.js';
import { Mine } from './research-mine.js';
import { Algorithms, Domains, Runs, Start } from './research-tables.js';

const t = texts.research;
const DOMAINS = Object.entries(t.domains);
const KINDS = { strong: 'good', minor_concerns: 'good', moderate_concerns: 'warn', major_issues: 'bad', reject: 'bad' };

/** Who is notified of events in the workspace. One subscription serves all parts of the view. */
const listeners = new Set();
let subscription = null;

/** Calls `changed` when something has happened in the workspace. */
function useEvents(kinds, changed) {
  const generation = identity.value;
  useEffect(() => {
    const listener = ({ type }) => kinds.includes(type) && changed();
    listeners.add(listener);
    if (!subscription || subscription.state === 'unsubscribed') {
      subscription = client.subscribe('research:events', (event) => listeners.forEach((tell) => tell(event)));
      subscription.ready.catch(() => {});
    }
    return () => void listeners.delete(listener);
  }, [generation]);
}

/** Cuts a text so that the words that a finding quotes can be marked. */
export function marked(text, quotes) {
  const escaped = [...new Set(quotes)].filter(Boolean).sort((a, b) => b.length - a.length).map((quote) => quote.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'));
  return escaped.length ? text.split(new RegExp(`(${escaped.join('|')})`, 'i')).map((part, at) => ({ part, isQuote: at % 2 === 1 })) : [{ part: text, isQuote: false }];
}

function Result({ of: { text, validationResult: result } }) {
  const findings = result.strategies.flatMap((strategy) => strategy.findings);
  return html`<${Panel} title=${t.result}>
    <p class="claim">${marked(text, findings.flatMap(({ quotes }) => quotes)).map(({ part, isQuote }) => (isQuote ? html`<mark>${part}</mark>` : part))}</p>
    <p><${Badge} kind=${KINDS[result.verdict]}>${t.verdicts[result.verdict]}<//> ${t.score(number(result.overallScore))}</p>
    ${findings.length ? html`<ol class="findings">${findings.map((finding) => html`<li><b>${finding.problem}</b> ${finding.quotes.map((quote) => html`<q>${quote}</q> `)}<br />${finding.remedy}</li>`)}</ol>` : html`<p>${t.nothing}</p>`}
    ${result.interrogationResults && html`<p>${t.missing(result.interrogationResults.score, result.interrogationResults.missing.join(', '))}</p>`}
    <p class="about">${t.rules}</p>
  <//>`;
}

function Hypotheses({ id }) {
  const list = usePages('research:hypotheses', { limit: 50 }, 'hypotheses', following('hypotheses'));
  const chosen = useQuery(id ? 'research:hypothesis' : 'research:questions', id ? { id } : undefined);
  const projects = useQuery('research:projects', { limit: 100 });
  const [result, setResult] = useState(null);
  const [domain, setDomain] = useState('ml');
  const [begun] = useState(draftOf('claim') ?? t.example);
  useEvents(['hypothesis.created', 'validation.completed'], list.reload);
  const shown = result ?? (id && chosen.data?.validationResult ? chosen.data : null);
  const lines = (text) => text.split('\n').map((line) => line.trim()).filter(Boolean);
  const examine = async (event) => {
    event.preventDefault();
    const { text, depth, evidence, predictions, project } = event.target.elements;
    const examined = await call('research:examine', { text: text.value, domain, project: project?.value || undefined, depth: Number(depth.value), evidence: lines(evidence.value), predictions: lines(predictions.value) }).catch((error) => ({ error }));
    if (!examined.error) keepDraft('claim', null);
    setResult(examined);
  };
  return html`<div class="columns">
    <${Panel} title=${t.examine}><form onSubmit=${examine}>
      <label class="field">${t.claim}<textarea name="text" rows="4" required minlength="10" onInput=${({ target }) => keepDraft('claim', target.value)}>${begun}</textarea></label>
      <div class="filters"><${Choice} label=${t.domain} value=${domain} change=${setDomain} options=${DOMAINS} />
        ${projects.data?.projects.length > 0 && html`<label class="filter">${t.project}<select name="project"><option value="">${t.noProject}</option>${projects.data.projects.map((one) => html`<option key=${one.id} value=${one.id}>${one.name}</option>`)}</select></label>`}
        <label class="filter">${t.depth}<input type="number" name="depth" min="1" max="5" defaultValue="3" /></label></div>
      <details><summary>${t.more}</summary>
        <label class="field">${t.evidence}<textarea name="evidence" rows="3"></textarea></label>
        <label class="field">${t.predictions}<textarea name="predictions" rows="3"></textarea></label></details>
      ${result?.error && html`<p class="problem" role="alert">${problem(result.error)}</p>`}
      <div class="actions"><button type="submit" class="primary">${t.examine}</button></div>
    </form><//>
    ${shown && !shown.error && html`<${Result} of=${shown} />`}
  </div>
  <${Panel} title=${t.hypotheses}><${Answer} of=${{ ...list, data: list.rows }}>${(hypotheses) => html`<${Table} label=${t.hypotheses} rows=${hypotheses} more=${list.more} empty=${t.noHypotheses} isCurrent=${(row) => row.id === id} columns=${[
    [t.claim, (one) => html`<a href=${to('research', one.id)} onClick=${() => setResult(null)}>${one.text}</a>`],
    [t.domain, (one) => t.domains[one.domain]],
    [t.verdict, ({ validationResult: it }) => (it ? html`<${Badge} kind=${KINDS[it.verdict]}>${t.verdicts[it.verdict]}<//>` : t.notYet)],
    [t.when, (one) => html`<${Time} at=${one.createdAt} />`],
  ]} />`}<//><//>`;
}

/** Offers an export as a file. */
async function download(format, domain) {
  const { name, mediaType, base64 } = await query('research:export', { kind: 'report', format, filters: domain ? { domain } : undefined, options: { includeCharts: true } });
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0))], { type: mediaType }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}

/** Asks on which of the instances that it solves an algorithm is to run. */
async function run({ id, domain }) {
  const [{ solves }, { instances }] = await Promise.all([query('research:algorithm', { id, domain }), query('research:instances')]);
  const options = instances.filter(({ problem }) => solves.includes(problem)).map(({ name }) => [name, name]);
  return fill({
    title: t.runTitle(id),
    action: t.run,
    fields: [{ name: 'instance', label: t.instance, type: 'select', options }, { name: 'runs', label: t.runs, type: 'number', value: 10, min: 1, max: 100 }],
    send: (values) => call('research:run', { algorithm: id, ...values }),
  });
}

function Leaderboard() {
  const { domain = '' } = route.value.query;
  const board = useQuery('research:leaderboard', { domain: domain || undefined, limit: 100 });
  useEvents(['leaderboard.updated'], board.reload);
  return html`<div class="filters"><${Choice} label=${t.domain} value=${domain} change=${(value) => refine({ domain: value })} options=${[['', t.all], ...DOMAINS]} />
      ${domain && html`<${Button} run=${() => call('research:benchmark', { domain })} done=${({ jobs }) => t.queued(jobs.length)}>${t.benchmark}<//>`}
      <span class="actions">${t.export} ${['pdf', 'xlsx', 'csv', 'html'].map((format) => html`<${Button} run=${() => download(format, domain)}>${format.toUpperCase()}<//>`)}</span></div>
    <${Answer} of=${board}>${({ entries }) => html`<${Table} label=${t.leaderboard} rows=${entries} columns=${[
      [t.rank, (one) => one.rank ?? '–', 'number', (one) => one.rank],
      [t.algorithm, (one) => html`${one.name} ${!one.measured && html`<${Badge}>${t.sample}<//>`}`, '', (one) => one.name],
      [t.domain, (one) => t.domains[one.domain], '', (one) => one.domain],
      [t.quality, (one) => (one.quality === null ? '–' : `${number(one.quality)} %`), 'number', (one) => one.quality],
      [t.trend, (one) => t.trends[one.trend] ?? '–'],
      [t.speedup, (one) => (one.speedup === null ? '–' : `${number(one.speedup)} ×`), 'number', (one) => one.speedup],
      [t.tests, (one) => (one.missingRuns ? t.missingRuns(one.tests, one.missingRuns) : number(one.tests)), 'number'],
      ['', (one) => one.measured && html`<${Button} run=${() => run(one)} done=${t.started}>${t.run}<//>`],
    ]} />`}<//>`;
}

const study = () => fill({
  title: t.newStudy,
  text: t.studyText,
  action: t.start,
  fields: [{ name: 'topic', label: t.topic }, { name: 'domain', label: t.domain, type: 'select', value: 'optimization', options: DOMAINS }, { name: 'numHypotheses', label: t.count, type: 'number', value: 5, min: 1, max: 20 }, { name: 'universe', label: t.universe, type: 'checkbox', help: t.universeHelp }],
  send: (values) => call('research:startStudy', values),
});

function Studies({ id }) {
  const list = usePages('research:studies', { limit: 50 }, 'studies', following('studies'));
  const chosen = useQuery(id ? 'research:study' : 'research:domains', id ? { id } : undefined);
  const cancel = async () => {
    if (!(await confirmed(t.cancelStudy, t.cancelStudyText, t.cancelStudy))) return false;
    await call('research:cancelStudy', { id });
    return true;
  };
  useEvents(['study.updated'], () => { list.reload(); chosen.reload(); });
  return html`<${Panel} title=${t.studies} actions=${html`<${Button} primary run=${study} done=${t.started}>${t.newStudy}<//>`}>
      <${Answer} of=${{ ...list, data: list.rows }}>${(studies) => html`<${Table} label=${t.studies} rows=${studies} more=${list.more} empty=${t.noStudies} isCurrent=${(row) => row.id === id} columns=${[
        [t.topic, (one) => html`<a href=${to('research', one.id, { tab: 'studies' })}>${one.topic}</a>`], [t.domain, (one) => t.domains[one.domain]],
        [t.progress, (one) => html`<progress max="100" value=${one.progress} aria-label=${t.progress}></progress> ${one.status}`], [t.when, (one) => html`<${Time} at=${one.createdAt} />`],
      ]} />`}<//><//>
    ${id && chosen.data?.topic && html`<${Panel} title=${chosen.data.topic} actions=${html`${!chosen.data.finishedAt && html`<${Button} danger run=${cancel} done=${t.cancelled}>${t.cancelStudy}<//>`}${chosen.data.universe && html`<a class="button" href=${to('universes', chosen.data.universe)}>${t.toUniverse}</a>`}`}><pre class="report">${chosen.data.report ?? chosen.data.error ?? chosen.data.lessons.join('\n')}</pre><//>`}`;
}

// The first five are those that existing clients have, in their order.
const TABS = { summary: Start, domains: Domains, algorithms: Algorithms, leaderboard: Leaderboard, hypotheses: Hypotheses, runs: Runs, studies: Studies, failures: Failures, projects: Projects, mine: Mine };
const address = (name) => to('research', null, name === 'hypotheses' ? {} : { tab: name });

export function Research({ id, query: { tab = 'hypotheses' } }) {
  const Tab = TABS[tab] ?? Hypotheses;
  // Alt 1, Alt 2 and so on choose a part, as existing clients do.
  useEffect(() => {
    const choose = (event) => {
      // Some letters are typed with Alt.
      if (event.ctrlKey || event.metaKey || event.target.matches('input, textarea, select')) return;
      const name = event.altKey && Object.keys(TABS)[event.code.replace('Digit', '') - 1];
      if (!name) return;
      event.preventDefault();
      location.hash = address(name);
    };
    addEventListener('keydown', choose);
    return () => removeEventListener('keydown', choose);
  }, []);
  const news = useQuery('research:notifications', { limit: 1 }, { every: 30_000 }).data?.total;
  const title = (name) => (name === 'mine' && news ? `${t.mine} (${news})` : name === 'domains' ? t.domainsTitle : t[name]);
  return html`<${Page} title=${texts.titles.research} about=${t.about}>
    <${Tabs} current=${tab} of=${Object.keys(TABS).map((name) => [name, title(name), address(name)])} />
    <${Tab} id=${id} />
  <//>`;
}
