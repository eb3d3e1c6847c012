/* library/disk_check.c - tidelock_disk_check: the conformance test for a program's disk. See library/tidelock.h.
 *
 * Each step names its rule, and then uses helpers that do nothing once a rule is broken. Files hold short strings, in which a
 * dot stands for a zero byte.
 */
#include <errno.h>
#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "library/settings.h"
#include "node/thread.h"

enum { SHORT_BYTES = 32, THREADS = 4, ROUNDS = 50, LARGE_BYTES = 1024 * 1024 + 1, TOTAL_BYTES_LEAST = 32 << 20 };

struct trial {
    struct tidelock_disk disk;
    const char *rule;
    char broken[400]; /* the first broken rule, and what was seen */
    char name[DISK_NAME_MAX];
};

static bool holds(const struct trial *trial)
{
    return trial->broken[0] == 0;
}

static void expect(struct trial *trial, bool condition, const char *seen)
{
    if (!condition && holds(trial))
        snprintf(trial->broken, sizeof trial->broken, "the disk breaks the rule that %s: %s", trial->rule, seen);
}

static void expect_code(struct trial *trial, const char *function, int got, int wanted)
{
    char seen[160];
    snprintf(seen, sizeof seen, "%s returned %d (%s), not %d", function, got, strerror(got), wanted);
    expect(trial, got == wanted, seen);
}

#define CALL(wanted, function, ...)                                                                                \
    (holds(trial) ? expect_code(trial, #function, trial->disk.function(trial->disk.context, __VA_ARGS__), wanted)  \
                  : (void)0)

struct handle {
    void *file; /* any value, so it cannot say whether the file is open */
    bool is_open;
};

static struct handle open_file(struct trial *trial, const char *name, bool create, int wanted)
{
    struct handle handle = {0};
    if (holds(trial)) {
        const int error = trial->disk.open(trial->disk.context, name, create, &handle.file);
        handle.is_open = error == 0;
        expect_code(trial, "open", error, wanted);
    }
    return handle;
}

static void close_file(struct trial *trial, struct handle handle)
{
    if (handle.is_open)
        trial->disk.close(trial->disk.context, handle.file);
}

static void expect_content(struct trial *trial, struct handle handle, const char *wanted)
{
    char bytes[SHORT_BYTES + 1] = "";
    char seen[160];
    size_t got = 0;
    uint64_t length = 0;
    memset(bytes, '?', SHORT_BYTES);
    CALL(0, length, handle.file, &length);
    CALL(0, read, handle.file, 0, bytes, SHORT_BYTES, &got);
    for (size_t i = 0; i < SHORT_BYTES; i++)
        bytes[i] = (char)(i >= got ? 0 : bytes[i] == 0 ? '.' : bytes[i]);
    snprintf(seen, sizeof seen, "the file reads \"%s\" and has length %llu, but should hold \"%s\"", bytes,
             (unsigned long long)length, wanted);
    expect(trial, strcmp(bytes, wanted) == 0 && length == strlen(wanted), seen);
}

/* `wanted` NULL: the file must not exist. */
static void expect_file(struct trial *trial, const char *name, const char *wanted)
{
    const struct handle handle = open_file(trial, name, false, wanted != NULL ? 0 : ENOENT);
    if (wanted != NULL)
        expect_content(trial, handle, wanted);
    close_file(trial, handle);
}

static struct handle make_file(struct trial *trial, const char *name, const char *content)
{
    const struct handle handle = open_file(trial, name, true, 0);
    CALL(0, write, handle.file, 0, content, strlen(content));
    return handle;
}

static void add_initial(void *sum, const char *name)
{
    *(uint64_t *)sum +=
        strlen(name) == 1 && name[0] >= 'a' && name[0] <= 'c' ? 1u << 8 * (name[0] - 'a') : 1u << 24;
}

/* `names`: a letter from a to c for each file. */
static void expect_names(struct trial *trial, const char *names)
{
    uint64_t listed = 0;
    uint64_t wanted = 0;
    for (; *names != 0; names++)
        add_initial(&wanted, (char[]){*names, 0});
    CALL(0, list, add_initial, &listed);
    expect(trial, listed == wanted, "list gave other names");
}

static void check_content(struct trial *trial)
{
    char byte = 0;
    size_t got = 1;
    trial->rule = "a write changes only its own bytes, and a read ends at the end of the file";
    const struct handle first = make_file(trial, "a", "12345");
    CALL(0, write, first.file, 1, "xy", 2);
    expect_content(trial, first, "1xy45");
    CALL(0, read, first.file, 9, &byte, 1, &got);
    expect(trial, got == 0, "a read beyond the end gave bytes");
    trial->rule = "create keeps the content of an existing file";
    const struct handle second = open_file(trial, "a", true, 0);
    expect_content(trial, second, "1xy45");
    trial->rule = "all handles of a file see each change at once";
    CALL(0, write, first.file, 5, "6", 1);
    expect_content(trial, second, "1xy456");
    trial->rule = "truncate shortens the file";
    CALL(0, truncate, second.file, 2);
    expect_content(trial, first, "1x");
    trial->rule = "a gap reads as zeros";
    CALL(0, write, first.file, 4, "z", 1);
    expect_content(trial, first, "1x..z");
    close_file(trial, first);
    close_file(trial, second);
}

static void check_names(struct trial *trial)
{
    trial->rule = "a missing name gives ENOENT";
    expect_file(trial, "b", NULL);
    CALL(ENOENT, remove, "b");
    CALL(ENOENT, rename, "b", "a");
    trial->rule = "list gives each name once";
    const struct handle old = open_file(trial, "a", false, 0);
    const struct handle new = make_file(trial, "b", "new");
    expect_names(trial, "ab");
    trial->rule = "rename replaces the file that has the new name";
    CALL(0, rename, "b", "a");
    expect_file(trial, "a", "new");
    expect_file(trial, "b", NULL);
    expect_names(trial, "a");
    trial->rule = "a handle stays with its file if that is renamed, replaced or removed";
    CALL(0, write, new.file, 3, "er", 2);
    expect_file(trial, "a", "newer");
    expect_content(trial, old, "1x..z");
    CALL(0, remove, "a");
    expect_content(trial, new, "newer");
    trial->rule = "remove frees the name";
    expect_names(trial, "");
    const struct handle again = open_file(trial, "a", true, 0);
    expect_content(trial, again, "");
    close_file(trial, again);
    close_file(trial, old);
    close_file(trial, new);
    CALL(0, remove, "a");
}

static void crash_after_sync(struct trial *trial, void (*crash)(void *context))
{
    if (holds(trial) && trial->disk.sync_directory != NULL)
        expect_code(trial, "sync_directory", trial->disk.sync_directory(trial->disk.context), 0);
    if (holds(trial) && crash != NULL)
        crash(trial->disk.context);
}

static void check_durability(struct trial *trial, void (*crash)(void *context))
{
    trial->rule = "a crash keeps synced files, whichever handle has written them";
    for (const char *const *name = (const char *const[]){"a", "b", NULL}; *name != NULL; name++) {
        close_file(trial, make_file(trial, *name, "12345"));
        const struct handle handle = open_file(trial, *name, false, 0);
        CALL(0, sync, handle.file);
        close_file(trial, handle);
    }
    crash_after_sync(trial, crash);
    expect_file(trial, "a", "12345");
    trial->rule = "a crash keeps synced overwrites and truncations";
    const struct handle handle = make_file(trial, "a", "x");
    CALL(0, truncate, handle.file, 3);
    CALL(0, sync, handle.file);
    close_file(trial, handle);
    crash_after_sync(trial, crash);
    expect_file(trial, "a", "x23");
    trial->rule = "a crash keeps synced renames and removals";
    CALL(0, rename, "a", "c");
    CALL(0, remove, "b");
    crash_after_sync(trial, crash);
    expect_names(trial, "c");
    expect_file(trial, "c", "x23");
    CALL(0, remove, "c");
}

/* Runs on several threads, each with its own trial and a file name of the greatest length. */
static void *check_beside_others(void *argument)
{
    struct trial *trial = argument;
    uint8_t *written = mem_alloc(2 * (size_t)LARGE_BYTES);
    uint8_t *read = written + LARGE_BYTES;
    for (size_t i = 0; i < LARGE_BYTES; i++)
        written[i] = (uint8_t)(i % 251 + (size_t)trial->name[0]);
    trial->rule = "several threads can write and read whole ranges of their own files at once";
    for (size_t round = 0; round < ROUNDS; round++) {
        const size_t size = round == 0 ? LARGE_BYTES : 100 * round;
        const struct handle handle = open_file(trial, trial->name, true, 0);
        size_t got = 0;
        CALL(0, write, handle.file, round, written, size);
        CALL(0, sync, handle.file);
        CALL(0, read, handle.file, round, read, size, &got);
        expect(trial, got == size && memcmp(read, written, size) == 0, "a read did not give what was written");
        close_file(trial, handle);
        CALL(0, remove, trial->name);
    }
    mem_free(written);
    return NULL;
}

static void check_threads(struct trial *trial)
{
    struct trial trials[THREADS];
    pthread_t threads[THREADS];
    if (!thread_reserve(THREADS)) {
        thread_release();
        if (holds(trial))
            snprintf(trial->broken, sizeof trial->broken, "%s", thread_shortage);
        return;
    }
    for (int i = 0; i < THREADS; i++) {
        trials[i] = *trial;
        memset(trials[i].name, 'a' + i, DISK_NAME_MAX - 1);
        threads[i] = thread_start("tidelock-check", check_beside_others, &trials[i]);
    }
    for (int i = 0; i < THREADS; i++) {
        CHECK_EQ(pthread_join(threads[i], NULL), 0);
        if (holds(trial))
            *trial = trials[i];
    }
}

bool tidelock_disk_check(const struct tidelock_disk *disk, void (*crash)(void *context),
                         struct tidelock_error *error)
{
    struct trial *trial = &(struct trial){.rule = "it is empty before the test"};
    const char *wrong = settings_copy_disk(&trial->disk, disk);
    uint64_t free = 0;
    uint64_t total = 0;
    if (wrong != NULL)
        snprintf(trial->broken, sizeof trial->broken, "%s", wrong);
    expect_names(trial, "");
    if (trial->disk.space != NULL) {
        trial->rule = "space gives a total of at least 32 MiB, and no more free bytes than that";
        CALL(0, space, &free, &total);
        expect(trial, total >= TOTAL_BYTES_LEAST && free <= total, "it gave other numbers");
    }
    check_content(trial);
    check_names(trial);
    check_durability(trial, crash);
    check_threads(trial);
    crash_after_sync(trial, NULL);
    if (error != NULL) {
        error->code = holds(trial) ? TIDELOCK_OK : wrong != NULL ? TIDELOCK_USAGE : TIDELOCK_FAILED;
        snprintf(error->message, sizeof error->message, "%s", trial->broken);
    }
    return holds(trial);
}
