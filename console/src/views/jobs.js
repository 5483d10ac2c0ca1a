// Background jobs: queues, what has failed and why, and schedules.
import { html } from 'htm/preact';

import { clock, duration, number } from '../format.js';
import { go, refine, route, to } from '../router.js';
import { call, query, usePages, useQuery } from '../server.js';
import { texts } from '../texts.js';
import { confirmed, fill } from '../ui/dialog.js';
import { Answer, Badge, Button, Choice, Copy, Facts, Filter, Json, Page, Panel, Tabs, Time } from '../ui/parts.js';
import { Table } from '../ui/table.js';

const t = texts.jobs;
const KINDS = { DONE: 'good', DLQ: 'bad', FAILED: 'bad', IN_PROGRESS: 'busy' };
const ENDED = ['DONE', 'DLQ', 'FAILED', 'CANCELLED'];

const Status = ({ of }) => html`<${Badge} kind=${KINDS[of]}>${t.status[of]}<//>`;

const enqueue = (type = '') => fill({
  title: t.enqueue,
  action: t.enqueue,
  fields: [
    { name: 'type', label: t.type, value: type },
    { name: 'payload', label: t.payload, type: 'json', value: 'null' },
    { name: 'priority', label: t.priority, type: 'number', value: 0, min: -100, max: 100 },
    { name: 'delayMs', label: t.delay, type: 'number', optional: true, min: 0 },
  ],
  send: async (values) => {
    const { id } = await call('jobs:enqueue', values);
    go('jobs', id);
    return id;
  },
});

const Attempts = ({ of }) => html`<${Table} label=${t.attempts} rows=${of} empty=${t.noAttempts} columns=${[
  [t.attempt, ({ attempt }) => attempt, 'number'],
  [t.outcome, ({ outcome, error }) => html`${outcome}${error && html`<br /><code class="bad">${error}</code>`}`],
  [t.took, ({ startedAt, endedAt }) => duration(endedAt - startedAt), 'number'],
  [t.worker, ({ workerId }) => workerId],
  [t.when, ({ endedAt }) => html`<${Time} at=${endedAt} />`],
]} />`;

function Job({ id }) {
  const found = useQuery('jobs:get', { id }, { every: 1_000 });
  const actions = (job) => html`
    ${['DLQ', 'FAILED', 'CANCELLED'].includes(job.status) && html`<${Button} primary run=${() => call('jobs:retry', { id })} done=${t.retried}>${t.retry}<//>`}
    ${!ENDED.includes(job.status) && html`<${Button} danger run=${() => call('jobs:cancel', { id, reason: t.byConsole })} done=${t.cancelled}>${t.cancel}<//>`}`;
  return html`<${Answer} of=${found}>${(job) => html`<${Panel} title=${job.type} actions=${actions(job)}>
    <${Facts} of=${{
      [t.id]: html`<code>${job.id}</code> <${Copy} text=${job.id} />`,
      [t.state]: html`<${Status} of=${job.status} />`,
      [t.tries]: `${job.attempts} / ${job.maxAttempts}`,
      [t.created]: html`<${Time} at=${job.createdAt} /> ${job.createdBy ?? ''}`,
      ...(job.runAt ? { [t.runs]: html`<${Time} at=${job.runAt} />` } : {}),
      ...(job.completedAt ? { [t.completed]: html`<${Time} at=${job.completedAt} />` } : {}),
    }} />
    ${job.progress && html`<p><progress max="100" value=${job.progress.progress} aria-label=${t.progress}></progress> ${number(job.progress.progress)} % ${job.progress.message ?? ''}</p>`}
    ${job.error && html`<p class="problem" role="alert">${job.error}</p>`}
    <h3>${t.payload}</h3><${Json} value=${job.payload} label=${t.payload} />
    ${job.result !== undefined && html`<h3>${t.result}</h3><${Json} value=${job.result} label=${t.result} />`}
    <h3>${t.attempts}</h3><${Attempts} of=${job.history} />
    ${job.log && html`<h3>${t.log}</h3><ol class="lines" tabindex="0" aria-label=${t.log}>${job.log.map((line) => html`<li><time>${clock(line.at)}</time> <span class="room">${line.attempt}</span> ${line.text}</li>`)}</ol>`}
  <//>`}<//>`;
}

const Queues = () => {
  const stats = useQuery('jobs:stats', undefined, { every: 2_000 });
  const pause = (type, paused) => call('jobs:pause', { type, paused }).then(() => type);
  const count = (member) => ([, counts]) => number(counts[member]);
  return html`<${Panel} title=${t.queues}><${Answer} of=${stats}>${({ types, workers, paused }) => html`
    <${Table} label=${t.queues} rows=${Object.entries(types)} empty=${t.noQueues} columns=${[
      [t.type, ([type]) => html`<a href=${to('jobs', null, { type })}>${type}</a> ${paused.includes(type) && html`<${Badge} kind="warn">${t.paused}<//>`}`],
      ...['ready', 'delayed', 'inProgress', 'done', 'failed'].map((member) => [t.counts[member], count(member), 'number']),
      [t.counts.dlq, ([type, { dlq }]) => (dlq ? html`<a class="bad" href=${to('jobs', null, { type, status: 'DLQ' })}>${number(dlq)}</a>` : '0'), 'number'],
      ['', ([type]) => (paused.includes(type) ? html`<${Button} run=${() => pause(type, false)} done=${t.resumed}>${t.resume}<//>` : html`<${Button} run=${() => pause(type, true)} done=${t.nowPaused}>${t.pause}<//>`)],
    ]} />
    <p class="about">${t.workers(workers.map(({ worker, running, concurrency }) => `${worker} ${running}/${concurrency}`).join(' · ') || '–')}</p>`}<//><//>`;
};

const COUNTS = { DONE: 'done', DLQ: 'dlq', FAILED: 'failed', CANCELLED: 'cancelled' };

async function all(method, { type, status }) {
  const replay = method === 'jobs:replay';
  const { counts, types } = await query('jobs:stats');
  // Only the first thousand types are counted.
  const count = (type ? types[type] : counts)?.[COUNTS[status]];
  const what = `${t.some(count, t.status[status])}${type ? ` · ${type}` : ''}`;
  if (!(await confirmed(replay ? t.replayTitle(what) : t.purgeTitle(what), replay ? t.replayText : t.purgeText, replay ? t.replay : t.purge))) return false;
  const { replayed, left, reason, purged } = await call(method, { type: type || undefined, status });
  if (left) throw new Error(`${t.replayed(replayed)} ${t.notReplayed(left, reason)}`);
  return replayed ?? purged;
}

function List({ id }) {
  const { type, status, search } = route.value.query;
  const list = usePages('jobs:list', { type: type || undefined, status: status || undefined, search: search || undefined, limit: 50 }, 'jobs', undefined, { every: 2_000 });
  // They know no search.
  const bulk = status && !search && html`<div class="actions">
    ${['DLQ', 'FAILED', 'CANCELLED'].includes(status) && html`<${Button} run=${() => all('jobs:replay', { type, status })} done=${t.replayed}>${t.replay}<//>`}
    ${ENDED.includes(status) && html`<${Button} danger run=${() => all('jobs:purge', { type, status })} done=${t.purged}>${t.purge}<//>`}
  </div>`;
  return html`<${Queues} />
    <div class="filters">
      <${Choice} label=${t.state} value=${status ?? ''} change=${(value) => refine({ status: value })} options=${[['', t.any], ...Object.entries(t.status)]} />
      <${Filter} label=${texts.search} value=${search} change=${(value) => refine({ search: value })} placeholder=${t.searchAbout} />
      ${type && html`<span class="filter">${t.type}: <b>${type}</b> <a href=${to('jobs', null, { status })}>${t.allTypes}</a></span>`}
      ${bulk}
    </div>
    <div class=${id ? 'columns detail' : ''}>
      <${Answer} of=${{ ...list, data: list.rows }}>${(rows) => html`<${Table} label=${texts.titles.jobs} rows=${rows} more=${list.more} empty=${t.none} isCurrent=${(row) => row.id === id} columns=${[
        [t.type, (row) => html`<a href=${to('jobs', row.id, route.value.query)}>${row.type}</a>`],
        [t.state, (row) => html`<${Status} of=${row.status} />`],
        [t.tries, (row) => `${row.attempts}/${row.maxAttempts}`, 'number'],
        [t.created, (row) => html`<${Time} at=${row.createdAt} />`],
      ]} />`}<//>
      ${id && html`<${Job} key=${id} id=${id} />`}
    </div>`;
}

const schedule = (known) => fill({
  title: known ? t.changeSchedule(known.name) : t.newSchedule,
  action: texts.save,
  fields: [
    { name: 'name', label: t.name, value: known?.name ?? '', readonly: Boolean(known) },
    { name: 'type', label: t.type, value: known?.type ?? '' },
    { name: 'cron', label: t.cron, value: known?.cron ?? '0 * * * *', help: t.cronHelp },
    { name: 'timezone', label: t.timezone, value: known?.timezone ?? 'UTC' },
    { name: 'payload', label: t.payload, type: 'json', value: JSON.stringify(known?.payload ?? null) },
    { name: 'paused', label: t.paused, type: 'checkbox', value: known?.paused ?? false },
  ],
  // What the form does not show stays as it is.
  send: async (values) => {
    if (!known && (await call('jobs:schedules', { name: values.name })).schedules.length) throw new Error(texts.exists(values.name));
    return call('jobs:schedule', { priority: known?.priority, maxAttempts: known?.maxAttempts, missed: known?.missed, ...values });
  },
});

function Schedules() {
  const list = usePages('jobs:schedules', { limit: 100 }, 'schedules', undefined, { every: 5_000 });
  const remove = async ({ name }) => (await confirmed(t.removeSchedule(name), t.removeScheduleText, texts.delete)) && call('jobs:unschedule', { name });
  return html`<${Panel} title=${t.schedules} actions=${html`<${Button} primary run=${() => schedule(null)} done=${texts.saved}>${t.newSchedule}<//>`}>
    <${Answer} of=${{ ...list, data: list.rows }}>${(schedules) => html`<${Table} label=${t.schedules} rows=${schedules} more=${list.more} empty=${t.noSchedules} columns=${[
      [t.name, (row) => row.name],
      [t.type, (row) => row.type],
      [t.cron, (row) => html`<code>${row.cron}</code> ${row.timezone}`],
      [t.next, (row) => (row.paused ? t.paused : row.nextAt ? html`<details><summary><${Time} at=${row.nextAt} /></summary><ol>${row.next.map((at) => html`<li>${clock(at)}</li>`)}</ol></details>` : '–')],
      ['', (row) => html`<${Button} run=${() => schedule(row)} done=${texts.saved}>${texts.change}<//> <${Button} danger run=${() => remove(row)} done=${texts.deleted}>${texts.delete}<//>`],
    ]} />`}<//>
  <//>`;
}

export function Jobs({ id, query }) {
  const tab = query.tab ?? 'list';
  return html`<${Page} title=${texts.titles.jobs} about=${t.about} actions=${html`<${Button} primary run=${() => enqueue(query.type)}>${t.enqueue}<//>`}>
    <${Tabs} current=${tab} of=${[['list', texts.titles.jobs, to('jobs')], ['schedules', t.schedules, to('jobs', null, { tab: 'schedules' })]]} />
    ${tab === 'schedules' ? html`<${Schedules} />` : html`<${List} id=${id} />`}
  <//>`;
}
