/* Lets time pass FAST_CLOCK times as fast for one process, so that time-outs, pauses and deadlines of minutes end in
 * seconds. Loaded by LD_PRELOAD. What day and time it is stays true, unless CLOCK_BEHIND sets it back, in seconds. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <linux/futex.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <time.h>

#define SECOND 1000000000LL

static int (*real_clock_gettime)(clockid_t, struct timespec *);
static int (*real_epoll_wait)(int, struct epoll_event *, int, int);
static long (*real_syscall)(long, ...);
static long long factor = 1, begin, behind;

static long long nanoseconds(const struct timespec *time) { return time->tv_sec * SECOND + time->tv_nsec; }

static struct timespec timespec(long long nanoseconds) {
  return (struct timespec){.tv_sec = nanoseconds / SECOND, .tv_nsec = nanoseconds % SECOND};
}

__attribute__((constructor)) static void prepare(void) {
  if (real_clock_gettime) return;
  real_epoll_wait = dlsym(RTLD_NEXT, "epoll_wait");
  real_syscall = dlsym(RTLD_NEXT, "syscall");
  real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
  const char *given = getenv("FAST_CLOCK");
  struct timespec now;
  real_clock_gettime(CLOCK_MONOTONIC, &now);
  begin = nanoseconds(&now);
  factor = given && atoll(given) > 0 ? atoll(given) : 1;
  given = getenv("CLOCK_BEHIND");
  behind = given ? atoll(given) : 0;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  prepare();
  int failed = real_clock_gettime(clock, now);
  if (!failed && clock == CLOCK_MONOTONIC) *now = timespec(begin + (nanoseconds(now) - begin) * factor);
  if (!failed && clock == CLOCK_REALTIME) now->tv_sec -= behind;
  return failed;
}

/* Rounded up: a timer that is waited for too briefly would be waited for again and again. */
int epoll_wait(int epoll, struct epoll_event *events, int most, int milliseconds) {
  prepare();
  int shorter = milliseconds > 0 ? (int)((milliseconds + factor - 1) / factor) : milliseconds;
  return real_epoll_wait(epoll, events, most, shorter);
}

/* Rust's threads wait by futex, until a moment of the monotonic clock. */
long syscall(long number, ...) {
  prepare();
  long a[6];
  va_list given;
  va_start(given, number);
  for (int n = 0; n < 6; n++) a[n] = va_arg(given, long);
  va_end(given);
  struct timespec until;
  int is_wait = number == SYS_futex && (a[1] & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET && !(a[1] & FUTEX_CLOCK_REALTIME);
  if (is_wait && a[3]) {
    until = timespec(begin + (nanoseconds((struct timespec *)a[3]) - begin) / factor);
    a[3] = (long)&until;
  }
  return real_syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
