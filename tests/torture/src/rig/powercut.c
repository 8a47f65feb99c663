/* Simulates a power cut on the ext4 file system mounted at the argument. Unsynced data is lost, and
 * writes fail until it is mounted again. */
#include <fcntl.h>
#include <linux/types.h>
#include <stdio.h>
#include <sys/ioctl.h>

#define EXT4_IOC_SHUTDOWN _IOR('X', 125, __u32)
#define NO_LOG_FLUSH 2

int main(int count, char **words) {
    __u32 how = NO_LOG_FLUSH;
    int folder = count == 2 ? open(words[1], O_RDONLY) : -1;
    if (folder < 0 || ioctl(folder, EXT4_IOC_SHUTDOWN, &how)) {
        perror("powercut");
        return 1;
    }
    return 0;
}
