// Ten thousand of each thing that an application makes.
import { test } from 'node:test';

import { options } from './console-browser.js';
import { MANY, arePaged, list, start, times } from './console-many.js';

test('keys, jobs, topics, records and hypotheses come in pages', options, async (t) => {
  const { server, client } = await start(t, { HELIOS__JOBS__EVERYONE: 'true', HELIOS__KV__EVERYONE: 'true', HELIOS__RESEARCH__EVERYONE: 'true' });
  await times(MANY / 20, (at) => client.request('kv:commit', { operations: list(20, (number) => ({ op: 'set', key: `many:${at}:${number}`, value: 1 })) }));
  await times(MANY, (at) => client.jobs.enqueue('many', at));
  await times(MANY, (at) => client.publish(`demo:many${at}`, 1));
  // Each leaves a line in the audit log.
  await times(MANY, (at) => client.request('jobs:schedule', { name: `many${at}`, type: 'many', cron: '0 3 * * *' }));
  await times(MANY, (at) => client.request('research:createHypothesis', { text: `Something holds for ${at}`, domain: 'ml' }));
  await arePaged(t, server, {
    Keys: 'keys?prefix=many%3A', Jobs: 'jobs', Topics: 'topics?prefix=demo%3Amany', 'Audit log': 'audit', Schedules: 'jobs?tab=schedules', Hypotheses: 'research',
  });
});

test('universes, their files and their commits come in pages, with their tags', options, async (t) => {
  const { server, client } = await start(t);
  const [{ id }] = (await client.request('universe:create', { name: 'many' })).universes;
  await client.request('universe:create', { count: 999 });
  await times(9, () => client.request('universe:create', { count: 1_000 }), 1);
  await times(MANY, async (at) => {
    await client.request('universe:write', { universe: id, files: [{ path: `file${at}`, text: 'x' }] });
    const { commitId } = await client.request('universe:commit', { universe: id, message: `commit ${at}` });
    await client.request('universe:tag', { name: `tag${at}`.padEnd(100, '.'), at: commitId });
  }, 50);
  const page = await arePaged(t, server, { Universes: 'universes', Files: `universes/${id}?tab=files`, History: `universes/${id}?tab=history` });
  await page.locator('[aria-label=History] .badge', { hasText: 'tag9999' }).waitFor();
});
