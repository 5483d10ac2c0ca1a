// A leader that was replaced does not know it at once, and its clients still reach it.
import { test } from 'node:test';

import { startCounter, startMachines } from './cluster-setup.js';
import { skip } from './machines.js';

/** Each begins a fault of the first node, and returns its end. */
const FAULTS = {
  partitioned(machines) {
    machines.partition(1, 'add');
    return () => machines.partition(1, 'del');
  },
  paused(machines) {
    machines.signal(1, 'SIGSTOP');
    return () => machines.signal(1, 'SIGCONT');
  },
};

for (const reads of ['linearizable', 'lease']) {
  test(`a deposed leader with a longer election timeout than its followers answers nothing stale: reads = "${reads}"`, { skip }, async () => {
    const envOf = (node) => ({ HELIOS__CLUSTER__READS: reads, HELIOS__CLUSTER__ELECTION_TIMEOUT: node === 1 ? '5s' : '500ms' });
    const machines = await startMachines(3, { envOf });
    const counter = await startCounter(machines);
    counter.readSlowly(1);
    for (const [name, begin] of Object.entries(FAULTS)) {
      if ((await machines.whole()) !== 1) await machines.transfer(1);
      await counter.grown(60);
      await counter.allAnswered();
      console.log(`# the leader is ${name} at ${counter.newest}`);
      const end = begin(machines);
      await counter.grown(100);
      end();
      await counter.allAnswered();
    }
  });
}
