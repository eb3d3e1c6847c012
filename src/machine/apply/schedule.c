/* machine/apply/schedule.c - see machine/apply/schedule.h. A row is: text mount, text timer, and a list,
 * ["every", ms] or ["cron", fields as bits (script/language/cron.h)..., either_day]; then a text `missed`, unless it is
 * "once". The TZif file of a time zone follows the list, so a row does not depend on which module is mounted. */
#include "machine/apply/schedule.h"

#include "base/check.h"
#include "base/memory.h"
#include "script/module/schedule.h"
#include "wire/pack.h"

/* Of the list, without `missed`. */
enum { EVERY_PARTS = 2, CRON_PARTS = CRON_FIELDS + 2 };

static const char word_every[] = "every";
static const char word_cron[] = "cron";

static bool read_cron(struct pack_reader *reader, struct cron *cron)
{
    for (int i = 0; i < CRON_FIELDS; i++)
        if (pack_read_u64(reader, &cron->fields[i]) != STATUS_OK)
            return false;
    return pack_read_boolean(reader, &cron->either_day) == STATUS_OK;
}

/* The mount and the timer of a row, and when it is due. False: it is none. */
static bool read_row(struct slice what, struct slice *mount, struct slice *timer, struct schedule *schedule)
{
    struct pack_reader reader = pack_reader_make(what);
    struct slice word;
    uint32_t parts = 0;
    *schedule = (struct schedule){.missed = MISSED_ONCE};
    if (pack_read_text(&reader, mount) != STATUS_OK || pack_read_text(&reader, timer) != STATUS_OK ||
        pack_read_array(&reader, &parts) != STATUS_OK || pack_read_text(&reader, &word) != STATUS_OK)
        return false;
    const bool cron = slice_equal(word, slice_text(word_cron));
    const uint32_t needed = cron ? CRON_PARTS : EVERY_PARTS;
    if (!cron && !slice_equal(word, slice_text(word_every)))
        return false;
    if (cron ? !read_cron(&reader, &schedule->cron)
             : pack_read_u64(&reader, &schedule->every_ms) != STATUS_OK || schedule->every_ms == 0)
        return false;
    if (parts == needed + 1) {
        if (pack_read_text(&reader, &word) != STATUS_OK)
            return false;
        schedule->missed = schedule_missed_of(word);
    }
    struct slice file;
    if (cron && pack_rest(&reader).size > 0 &&
        (pack_read_text(&reader, &file) != STATUS_OK || !time_zone_parse(file, &schedule->zone)))
        return false;
    return (parts == needed || parts == needed + 1) && pack_rest(&reader).size == 0;
}

static void pack_row(struct buffer *what, struct slice mount, const char *timer, const struct schedule *schedule)
{
    const bool cron = schedule->every_ms == 0;
    const bool says_missed = schedule->missed != MISSED_ONCE;
    pack_text(what, mount);
    pack_text(what, slice_text(timer));
    pack_array(what, (uint32_t)((cron ? CRON_PARTS : EVERY_PARTS) + says_missed));
    pack_text(what, slice_text(cron ? word_cron : word_every));
    if (!cron)
        pack_u64(what, schedule->every_ms);
    for (int i = 0; cron && i < CRON_FIELDS; i++)
        pack_u64(what, schedule->cron.fields[i]);
    if (cron)
        pack_boolean(what, schedule->cron.either_day);
    if (says_missed)
        pack_text(what, slice_text(schedule_missed_name(schedule->missed)));
    if (schedule->zone.file.size > 0)
        pack_text(what, schedule->zone.file);
}

/* A timer that the module declares, and the row that waits for it. */
struct declared {
    const char *timer;
    const struct schedule *schedule;
    struct deadline due;
    bool waits;
};

struct following {
    struct machine *machine;
    struct slice mount;
    struct declared *list;
    size_t count;
};

/* A leader with a fault may have set cluster time so high that there is no later deadline. Then a series ends. */
static bool can_come(uint64_t deadline_ms)
{
    return deadline_ms <= DEADLINE_TIME_MAX;
}

/* Drops a row of the mount that its module does not declare, or that other rules of a zone move. */
static void look_at(void *context, const struct deadline *due, struct slice what)
{
    struct following *following = context;
    struct slice mount;
    struct slice timer;
    struct schedule schedule;
    const bool good = read_row(what, &mount, &timer, &schedule);
    CHECK(good);
    if (!slice_equal(mount, following->mount))
        return;
    for (size_t i = 0; i < following->count; i++) {
        struct declared *one = &following->list[i];
        if (slice_equal(slice_text(one->timer), timer) && schedule_same_times(one->schedule, &schedule)) {
            one->waits = true;
            one->due = *due;
            if (slice_equal(one->schedule->zone.file, schedule.zone.file))
                return;
            one->due.deadline_ms =
                schedule_move(&schedule, one->schedule, due->deadline_ms, following->machine->now_ms);
            one->waits = can_come(one->due.deadline_ms);
        }
    }
    (void)deadline_drop(following->machine->tree, due);
}

/* Writes the row of a timer: a new one, or the one that waits, for what becomes of missed runs may have changed. */
static void arm(struct machine *machine, struct slice mount, const struct declared *one)
{
    struct buffer what = {0};
    pack_row(&what, mount, one->timer, one->schedule);
    const uint64_t first_ms = schedule_after(one->schedule, machine->now_ms, machine->now_ms);
    if (one->waits)
        deadline_set(machine->tree, &one->due, buffer_slice(&what));
    else if (can_come(first_ms))
        (void)deadline_arm(machine->tree, DEADLINE_SCHEDULE, first_ms, buffer_slice(&what));
    buffer_close(&what);
}

void schedule_follow(struct machine *machine, struct slice mount)
{
    struct following following = {.machine = machine, .mount = mount};
    struct declared one = {0};
    if (machine->limits.runtime < 2)
        return;
    for (size_t at = 0; (one.schedule = vm_schedule(machine->vm, mount, at, &one.timer)) != NULL; at++) {
        following.list = mem_realloc(following.list, (at + 1) * sizeof *following.list);
        following.list[following.count++] = one;
    }
    deadline_each(machine->tree, DEADLINE_SCHEDULE, look_at, &following);
    for (size_t i = 0; i < following.count; i++)
        arm(machine, mount, &following.list[i]);
    mem_free(following.list);
}

static void replan(void *context, const struct deadline *due, struct slice what)
{
    struct machine *machine = context;
    struct slice mount;
    struct slice timer;
    struct schedule schedule;
    const bool good = read_row(what, &mount, &timer, &schedule);
    CHECK(good);
    struct deadline next = *due;
    next.deadline_ms = schedule_after(&schedule, machine->now_ms, machine->now_ms);
    if (next.deadline_ms < due->deadline_ms && deadline_drop(machine->tree, due))
        deadline_set(machine->tree, &next, what);
}

void schedule_replan(struct machine *machine)
{
    deadline_each(machine->tree, DEADLINE_SCHEDULE, replan, machine);
}

/* From where on missed runs are made up for one by one: a clock that went wrong by decades must not bring millions. */
static uint64_t oldest_ms(const struct deadline *due, uint64_t now_ms)
{
    const bool old = now_ms - due->deadline_ms > SCHEDULE_MAX_MS;
    return old ? now_ms - SCHEDULE_MAX_MS : due->deadline_ms;
}

bool schedule_next(struct machine *machine, const struct deadline *due, struct slice what, struct schedule_run *run)
{
    struct schedule schedule;
    const uint64_t now_ms = machine->now_ms;
    const bool good = read_row(what, &run->mount, &run->timer, &schedule);
    CHECK(good);
    const bool each = schedule.missed == MISSED_ALL;
    const uint64_t last_ms = schedule_until(&schedule, due->deadline_ms, now_ms);
    struct deadline next = *due; /* with its id: what is due by now may run in this entry */
    run->due_ms = each ? due->deadline_ms : last_ms;
    next.deadline_ms = schedule_after(&schedule, due->deadline_ms, each ? oldest_ms(due, now_ms) : now_ms);
    const bool waited = deadline_drop(machine->tree, due);
    CHECK(waited);
    if (can_come(next.deadline_ms))
        deadline_set(machine->tree, &next, what);
    return schedule.missed != MISSED_SKIP || now_ms - last_ms <= SCHEDULE_LATE_MS;
}

bool schedule_row_is_sound(struct slice what)
{
    struct slice mount;
    struct slice timer;
    struct schedule schedule;
    return read_row(what, &mount, &timer, &schedule) && schedule_is_sound(&schedule);
}
