// The disk, the clock and the DNS of a server, which a test can make fail: a preloaded library reads their state from a file.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { startServer } from './helper.js';

/** Why hardware cannot fail here, or false. */
export const skip = process.platform !== 'linux' && 'it needs LD_PRELOAD';

const SHIM = `#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>
static volatile struct { int stalled, ahead_seconds, dns_hangs, dns_fails; } *state;
__attribute__((constructor)) static void map(void) {
  state = mmap(0, sizeof *state, PROT_READ, MAP_SHARED, open(getenv("HARDWARE"), O_RDONLY), 0);
}
static int flush(const char *name, int file) {
  while (state->stalled) usleep(1000);
  return ((int (*)(int))dlsym(RTLD_NEXT, name))(file);
}
int fsync(int file) { return flush("fsync", file); }
int fdatasync(int file) { return flush("fdatasync", file); }
int clock_gettime(clockid_t clock, struct timespec *now) {
  static int (*real)(clockid_t, struct timespec *);
  if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
  int result = real(clock, now);
  if (state && clock == CLOCK_REALTIME) now->tv_sec += state->ahead_seconds;
  return result;
}
// A name such as 10.0.0.1.test has the address with which it begins.
int getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **found) {
  while (state->dns_hangs) usleep(1000);
  if (state->dns_fails) return EAI_AGAIN;
  const char *domain = strstr(name, ".test"), *host = domain ? strndupa(name, domain - name) : name;
  return ((typeof(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo"))(host, port, hints, found);
}
`;

export class Hardware {
  /** @param {string} prefix the beginning of the paths of its files */
  constructor(prefix) {
    this.env = { LD_PRELOAD: `${prefix}.so`, HARDWARE: `${prefix}.state` };
    execFileSync('cc', ['-shared', '-fPIC', '-o', this.env.LD_PRELOAD, '-x', 'c', '-', '-ldl'], { input: SHIM });
    writeFileSync(this.env.HARDWARE, new Int32Array(4));
  }

  /** Sets its faults: whether flushes wait, how far the clock is ahead, and whether DNS `hangs` or `fails`. Others end. */
  set({ stalled = false, aheadSeconds = 0, dns = 'works' }) {
    writeFileSync(this.env.HARDWARE, Int32Array.of(stalled, aheadSeconds, dns === 'hangs', dns === 'fails'), { flag: 'r+' });
  }
}

/** A server whose disk can be stalled. */
export async function serverWithDisk(args = [], env = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'helios-disk-'));
  const hardware = new Hardware(join(dir, 'hardware'));
  const server = await startServer(args, { ...env, ...hardware.env });
  const go = () => hardware.set({});
  return {
    ...server,
    /** Nothing is flushed from now on. */
    halt: () => hardware.set({ stalled: true }),
    go,
    async stop() {
      go();
      await server.stop();
      rmSync(dir, { recursive: true, force: true });
    },
  };
}
