/* Preloaded into a driver to change its clocks. CONFORMANCE_CLOCKS names a file that contains a
 * `struct faults`. The suite overwrites the file while the driver runs. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000LL

/* All in nanoseconds. */
struct faults {
    int64_t wall_step;  /* added to CLOCK_REALTIME */
    int64_t suspended;  /* added to CLOCK_REALTIME and CLOCK_BOOTTIME */
    int64_t slow_since; /* if not 0, CLOCK_BOOTTIME runs at half speed from this reading on */
};

static const volatile struct faults *faults;

__attribute__((constructor)) static void map_faults(void) {
    const char *path = getenv("CONFORMANCE_CLOCKS");
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *memory = mmap(NULL, sizeof *faults, PROT_READ, MAP_SHARED, file, 0);
    if (memory == MAP_FAILED) abort();
    close(file);
    faults = memory;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result != 0 || !faults) return result;
    int64_t now = time->tv_sec * SECOND + time->tv_nsec;
    if (clock == CLOCK_REALTIME) now += faults->wall_step + faults->suspended;
    if (clock == CLOCK_BOOTTIME) {
        int64_t since = faults->slow_since;
        if (since != 0 && now > since) now -= (now - since) / 2;
        now += faults->suspended;
    }
    *time = (struct timespec){now / SECOND, now % SECOND};
    return 0;
}

int gettimeofday(struct timeval *time, void *zone) {
    struct timespec now;
    (void)zone;
    if (clock_gettime(CLOCK_REALTIME, &now) != 0) return -1;
    *time = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return 0;
}
