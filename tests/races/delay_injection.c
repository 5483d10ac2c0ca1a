// Delay injection: preloaded into the tests and their servers, this library pauses a thread that
// has just woken another one, sent something, or been woken. A busy machine does the same, but too
// rarely to reproduce a race.
//
// The n-th call from one place pauses with a chance of 1 in 3n, so rare paths such as a handover
// are disturbed, and hot ones stay fast. The depth of the stack stands for the place. There is no
// seed, because the scheduler decides the rest.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <linux/futex.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { PLACES = 65521, ODDS = 3 };

// The longest pause. It stays 0 in cargo, Node and other programs that are not ours.
static long pause_max_us;

__attribute__((constructor)) static void configure(void) {
  char program[4096] = "";
  const char *ms = getenv("HELIOS_DELAY_MS");
  if (readlink("/proc/self/exe", program, sizeof program - 1) > 0 && strstr(program, "/debug/"))
    pause_max_us = 1000 * (ms ? atol(ms) : 40);
}

static void maybe_pause(void) {
  static _Atomic unsigned long calls[PLACES];
  static __thread unsigned state;
  if (!pause_max_us) return;
  if (!state) state = (unsigned)gettid() * 2654435761u ^ (unsigned)time(0);
  // Thread-local variables have a fixed distance from the base of the stack.
  uintptr_t depth = (uintptr_t)&state - (uintptr_t)__builtin_frame_address(0);
  if (rand_r(&state) % (ODDS * ++calls[depth % PLACES])) return;
  int error = errno;
  usleep(rand_r(&state) % pause_max_us);
  errno = error;
}

// Calls the function of the C library, and may pause if the condition holds for its `result`.
#define FORWARD(function, name, arguments, condition) \
  static typeof(&function) real;                      \
  if (!real) real = dlsym(RTLD_NEXT, name);           \
  long result = real arguments;                       \
  if (condition) maybe_pause();                       \
  return result

// A runtime is woken with the eight bytes of an eventfd.
ssize_t write(int file, const void *bytes, size_t length) {
  FORWARD(write, "write", (file, bytes, length), length == 8);
}

ssize_t writev(int file, const struct iovec *parts, int count) {
  FORWARD(writev, "writev", (file, parts, count), result > 0);
}

ssize_t send(int file, const void *bytes, size_t length, int flags) {
  FORWARD(send, "send", (file, bytes, length, flags), result > 0);
}

int epoll_wait(int file, struct epoll_event *events, int count, int timeout) {
  FORWARD(epoll_wait, "epoll_wait", (file, events, count, timeout), result > 0 && timeout != 0);
}

// The locks and channels of Rust reach futexes through `syscall`.
long any_syscall(long number, long a, long b, long c, long d, long e, long f) __asm__("syscall");
long any_syscall(long number, long a, long b, long c, long d, long e, long f) {
  FORWARD(any_syscall, "syscall", (number, a, b, c, d, e, f),
          number == SYS_futex && ((b & FUTEX_CMD_MASK) == FUTEX_WAKE ? result > 0 : result == 0));
}
