/* cli/paths.c - see cli/paths.h. */
#include "cli/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/platform.h"

enum { LINKS_MAX = 40 }; /* as in Linux */

bool path_follow_links(const char *path, char target[PATH_MAX])
{
    char link[PATH_MAX];
    size_t kept = 0; /* bytes of `target` that name the directory of the last link */
    for (int links = 0; links <= LINKS_MAX; links++) {
        if ((size_t)snprintf(target + kept, PATH_MAX - kept, "%s", path) >= PATH_MAX - kept) {
            errno = ENAMETOOLONG;
            return false;
        }
        const ssize_t size = readlink(target, link, sizeof link - 1);
        if (size < 0)
            return true; /* not a link; the caller meets any other error when it uses the path */
        link[size] = 0;
        path = link;
        const char *slash = strrchr(target, '/');
        kept = link[0] == '/' || slash == NULL ? 0 : (size_t)(slash + 1 - target);
    }
    errno = ELOOP;
    return false;
}

/* Root may change a file that a node reads as another user, so the new file must keep its readers. */
static bool copy_owner_and_mode(int fd, const char *path)
{
    struct stat old;
    if (stat(path, &old) != 0)
        return true;
    return fchown(fd, old.st_uid, old.st_gid) == 0 && fchmod(fd, old.st_mode & 0777) == 0;
}

/* Overwrites `path`. The file is in place already, and some directories cannot be synced, so a failure is ignored. */
static void sync_directory_of(char *path)
{
    const int fd = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    (void)platform_sync(fd);
    close(fd);
}

/* Gives the draft the name `target`, unless a file has that name. Some file systems have no hard links, and they report this with
 * various errors. There an empty file reserves the name until the draft replaces it. */
static bool publish_if_absent(const char *draft, const char *target)
{
    if (link(draft, target) == 0)
        return true;
    const int fd = open(target, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    close(fd);
    if (rename(draft, target) == 0)
        return true;
    const int error = errno;
    (void)unlink(target);
    errno = error;
    return false;
}

bool path_write_atomically(const char *path, struct slice content, mode_t mode, bool replace)
{
    char target[PATH_MAX];
    char draft[PATH_MAX + sizeof ".XXXXXX"];
    if (!path_follow_links(path, target))
        return false;
    snprintf(draft, sizeof draft, "%s.XXXXXX", target);
    const int fd = mkstemp(draft);
    if (fd < 0)
        return false;
    errno = ENOSPC; /* a short write sets none */
    const bool written = fchmod(fd, mode) == 0 && (!replace || copy_owner_and_mode(fd, target)) &&
                         write(fd, content.data, content.size) == (ssize_t)content.size && platform_sync(fd) == 0 &&
                         (replace ? rename(draft, target) == 0 : publish_if_absent(draft, target));
    const int error = errno;
    close(fd);
    (void)unlink(draft);
    if (written)
        sync_directory_of(target);
    errno = error;
    return written;
}

static bool copy_content(int from, int to)
{
    char piece[65536];
    for (off_t offset = 0;;) {
        const ssize_t size = pread(from, piece, sizeof piece, offset);
        if (size <= 0)
            return size == 0;
        const ssize_t written = write(to, piece, (size_t)size);
        if (written <= 0)
            return false;
        offset += written;
    }
}

/* A program that has the file open, as Python's NamedTemporaryFile does, would not see its replacement. */
static bool may_be_open(const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return true;
    const bool is_unused = platform_is_only_opener(fd);
    close(fd);
    return !is_unused;
}

static enum path_replacement replace_by_draft(const char *path, int from)
{
    struct stat old;
    char draft[PATH_MAX + 32];
    const bool exists = lstat(path, &old) == 0;
    if (exists && (!S_ISREG(old.st_mode) || old.st_nlink > 1 || access(path, W_OK) != 0 || may_be_open(path)))
        return PATH_UNSUITABLE;
    snprintf(draft, sizeof draft, "%s.%ld.part", path, (long)getpid()); /* mkstemp would ignore the umask */
    const int fd = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, exists ? 0600 : 0666);
    if (fd < 0)
        return errno == ENOSPC || errno == EDQUOT ? PATH_NOT_WRITTEN : PATH_UNSUITABLE;
    enum path_replacement result = PATH_UNSUITABLE;
    /* The draft lacks the ACL of the old file, and may have inherited one from the directory. */
    const bool rights_differ = exists && (platform_has_attributes(path) || platform_has_attributes(draft));
    if (!rights_differ && copy_owner_and_mode(fd, path)) {
        if (!copy_content(from, fd) || platform_sync(fd) != 0)
            result = PATH_NOT_WRITTEN;
        else if (rename(draft, path) == 0)
            result = PATH_REPLACED;
    }
    const int error = errno;
    close(fd);
    (void)unlink(draft);
    errno = error;
    return result;
}

/* statvfs does not see a user's quota, so the volume's free space does not count after EDQUOT. */
static bool fits_in_place(const char *path, int from, int error)
{
    struct stat old, content;
    struct statvfs volume;
    if (stat(path, &old) != 0 || fstat(from, &content) != 0 || statvfs(path, &volume) != 0)
        return false;
    const uint64_t free_bytes = error == EDQUOT ? 0 : (uint64_t)volume.f_bavail * volume.f_frsize;
    return (uint64_t)content.st_size <= (uint64_t)old.st_blocks * 512 + free_bytes;
}

enum path_replacement path_replace(const char *path, int from)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    enum path_replacement result = replace_by_draft(path, from);
    const int error = errno;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (result == PATH_NOT_WRITTEN && (error == ENOSPC || error == EDQUOT) && fits_in_place(path, from, error))
        result = PATH_UNSUITABLE;
    errno = error;
    return result;
}
