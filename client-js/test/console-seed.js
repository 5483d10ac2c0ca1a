// Something of everything that the console shows, so that its views are looked at with their content.
import { Starling } from '../src/node.js';
import { temporaryDirectory, until } from './helper.js';

/** What a server needs for it. */
export const SEEDED = {
  HELIOS__PROXY__LISTEN: '127.0.0.1:0', HELIOS__RESEARCH__BUDGET: '5ms', HELIOS__BACKUP__TO: temporaryDirectory(),
};

/** Fills a server. Returns the addresses of the views that show one thing. */
export async function seed(server) {
  const root = new Starling(server.url);
  try {
    return { stop: () => root.disconnect(), views: await fill(server, root) };
  } catch (error) {
    root.disconnect();
    throw error;
  }
}

async function fill(server, root) {
  await root.connect();
  await root.account.login('root', 'root password');
  const call = (method, params) => root.request(method, params);

  await call('kv:commit', { operations: ['user:ann', 'user:bob', 'cart:1'].map((key) => ({ op: 'set', key, value: { name: key } })) });
  await call('backups:create', {});
  await call('proxy:setBackend', { id: 'own', backend: { address: `127.0.0.1:${server.port}` } });
  await call('proxy:setRoute', { id: 'all', route: { path_match: '/*', backend_pool: ['own'] } });

  await root.subscribe('demo:lobby', () => {}).ready;
  await root.publish('demo:lobby', { text: 'hello' });

  const [failed] = await Promise.all([root.jobs.enqueue('mail', { to: 'ann' }, { maxAttempts: 1 }), root.jobs.enqueue('report', null)]);
  const { jobs: [job] } = await call('jobs:lease', { worker: 'seed', types: ['mail'] });
  await call('jobs:log', { id: job.id, leaseToken: job.leaseToken, text: 'opened the letter box' });
  await call('jobs:nack', { id: job.id, leaseToken: job.leaseToken, reason: 'it was full' });
  await call('jobs:schedule', { name: 'nightly', type: 'report', cron: '0 3 * * *' });

  const [garden] = (await call('universe:create', { name: 'garden', state: { roses: 3 } })).universes;
  await call('universe:write', { universe: garden.id, files: [{ path: 'notes.md', text: '# Roses' }] });
  await call('universe:commit', { universe: garden.id, message: 'as planted' });
  const [wild] = (await call('universe:fork', { universe: garden.id, name: 'wild' })).universes;
  await call('universe:update', { universe: wild.id, updates: { weeds: 9 } });

  const claim = await call('research:examine', { text: 'Our cache always answers faster', domain: 'ml', depth: 5 });
  const project = await call('research:createProject', { name: 'Caches', description: 'Do they help?' });
  await call('research:comment', { id: project.id, content: 'Measure first.' });
  await call('research:share', { id: project.id, resultId: claim.id });
  await call('research:recordFailure', { hypothesis: 'Larger caches are always faster', description: 'They were not.' });
  await call('research:benchmark', { domain: 'nas' });
  const study = await call('research:startStudy', { topic: 'better tables', domain: 'nas', numHypotheses: 1, universe: true });
  await until('the study has ended', async () => (await call('research:study', { id: study.id })).finishedAt);
  return [
    'keys?prefix=user%3A', `sessions/${root.session.id}`, `jobs/${failed.id}`, `universes/${wild.id}`, `universes/${garden.id}?tab=files&file=notes.md`, `universes/${garden.id}?tab=history`,
    `universes/${wild.id}?tab=compare`, `research/${claim.id}`, `research/${project.id}?tab=projects`, `research/${study.id}?tab=studies`, 'research/louvain?tab=algorithms&of=graph',
  ];
}
