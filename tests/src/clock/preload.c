/* Makes the program CLOCK_PROGRAM follow the simulated clock in CLOCK_FOLDER, which shared.rs describes. Other programs
 * that inherit LD_PRELOAD, such as a shell, keep real time. CLOCK_BEHIND sets the date back, in seconds. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <poll.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define MILLISECOND 1000000LL
#define SECOND 1000000000LL
/* A thread repeats its wait until the simulated deadline has passed. With little or no time left, it would wake too often
 * to ever look idle, and the clock would never advance. This is several times the driver's longest poll interval. */
#define MIN_FUTEX_WAIT (100 * MILLISECOND)

static int (*real_clock_gettime)(clockid_t, struct timespec *);
static int (*real_epoll_wait)(int, struct epoll_event *, int, int);
static long (*real_syscall)(long, ...);

/* NULL in a program that keeps real time. */
static volatile struct { int64_t base, latency; } *state;
static struct sockaddr_un timers = {.sun_family = AF_UNIX};
static int64_t behind;

static int64_t nanoseconds(const struct timespec *time) { return time->tv_sec * SECOND + time->tv_nsec; }

static struct timespec timespec(int64_t nanoseconds) {
  return (struct timespec){.tv_sec = nanoseconds / SECOND, .tv_nsec = nanoseconds % SECOND};
}

static int64_t simulated_now(void) { return state->base + state->latency; }

static void fail(const char *what) {
  perror(what);
  _exit(125);
}

__attribute__((constructor)) static void prepare(void) {
  if (real_clock_gettime) return;
  real_epoll_wait = dlsym(RTLD_NEXT, "epoll_wait");
  real_syscall = dlsym(RTLD_NEXT, "syscall");
  real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");

  char path[PATH_MAX];
  const char *program = getenv("CLOCK_PROGRAM"), *folder = getenv("CLOCK_FOLDER");
  if (!program || !folder || !realpath("/proc/self/exe", path) || strcmp(path, program) != 0) return;

  snprintf(timers.sun_path, sizeof timers.sun_path, "%s/timers", folder);
  snprintf(path, sizeof path, "%s/state", folder);
  int file = open(path, O_RDONLY);
  state = mmap(NULL, sizeof *state, PROT_READ, MAP_SHARED, file, 0);
  if (state == MAP_FAILED) fail(path);
  close(file);
  const char *seconds = getenv("CLOCK_BEHIND");
  behind = seconds ? atoll(seconds) * SECOND : 0;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  prepare();
  if (!state || (clock != CLOCK_MONOTONIC && clock != CLOCK_REALTIME)) return real_clock_gettime(clock, now);
  *now = timespec(simulated_now() - (clock == CLOCK_REALTIME ? behind : 0));
  return 0;
}

/* tokio waits here for its sockets and for its next timer. */
int epoll_wait(int epoll, struct epoll_event *events, int most, int milliseconds) {
  prepare();
  if (!state || milliseconds <= 0) return real_epoll_wait(epoll, events, most, milliseconds);
  int ready = real_epoll_wait(epoll, events, most, 0);
  if (ready != 0) return ready;

  int64_t until = simulated_now() + milliseconds * MILLISECOND;
  int timer = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (connect(timer, (struct sockaddr *)&timers, sizeof timers) != 0) fail(timers.sun_path);
  if (write(timer, &until, sizeof until) != sizeof until) fail(timers.sun_path);
  struct pollfd either[] = {{.fd = epoll, .events = POLLIN}, {.fd = timer, .events = POLLIN}};
  poll(either, 2, -1);
  close(timer);
  return real_epoll_wait(epoll, events, most, 0);
}

/* Rust's other threads wait on a futex until a monotonic time, which the kernel compares with its own clock. These waits
 * only repeat a check, redraw a progress bar or stop an idle thread, so they run in real time. */
long syscall(long number, ...) {
  prepare();
  long a[6];
  va_list given;
  va_start(given, number);
  for (int n = 0; n < 6; n++) a[n] = va_arg(given, long);
  va_end(given);
  struct timespec until;
  int is_wait = number == SYS_futex && (a[1] & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET && !(a[1] & FUTEX_CLOCK_REALTIME);
  if (state && is_wait && a[3]) {
    int64_t left = nanoseconds((struct timespec *)a[3]) - simulated_now();
    if (left < MIN_FUTEX_WAIT) left = MIN_FUTEX_WAIT;
    real_clock_gettime(CLOCK_MONOTONIC, &until);
    until = timespec(nanoseconds(&until) + left);
    a[3] = (long)&until;
  }
  return real_syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
