/* script/module/schedule.c - see script/module/schedule.h. */
#include "script/module/schedule.h"

#include <string.h>

#include "script/language/stack.h"
#include "wire/scalar.h"

static const char *const missed_names[MISSED_KINDS] = {"once", "skip", "all"};

enum schedule_missed schedule_missed_of(struct slice name)
{
    int kind = 0;
    while (kind < MISSED_KINDS && !slice_equal(name, slice_text(missed_names[kind])))
        kind++;
    return (enum schedule_missed)kind;
}

const char *schedule_missed_name(enum schedule_missed missed)
{
    return missed_names[missed];
}

static bool say(struct buffer *why, const char *text)
{
    buffer_append_text(why, text);
    return false;
}

/* The field of the table at the top, as text or number; PACK_NIL: another value, or none, which *there says. */
static struct pack_item read_item(lua_State *L, const char *field, bool *there)
{
    struct pack_item item = {.type = PACK_NIL};
    lua_pushstring(L, field);
    lua_rawget(L, -2);
    *there = !lua_isnil(L, -1);
    if (lua_type(L, -1) == LUA_TNUMBER) {
        item = (struct pack_item){.type = PACK_FLOAT, .number = lua_tonumber(L, -1)};
    } else if (lua_type(L, -1) == LUA_TSTRING) {
        item.type = PACK_STR;
        item.bytes.data = (const uint8_t *)lua_tolstring(L, -1, &item.bytes.size);
    }
    lua_pop(L, 1); /* the table keeps the text */
    return item;
}

static bool has_blank(struct slice text)
{
    return text.size > 0 &&
           (memchr(text.data, ' ', text.size) != NULL || memchr(text.data, '\t', text.size) != NULL);
}

bool schedule_read(lua_State *L, struct schedule *schedule, struct buffer *why)
{
    bool there = false;
    double ms = 0;
    *schedule = (struct schedule){.missed = MISSED_ONCE};
    const struct pack_item every = read_item(L, "every", &there);
    const struct pack_item missed = read_item(L, "missed", &there);
    if (there)
        schedule->missed = missed.type == PACK_STR ? schedule_missed_of(missed.bytes) : MISSED_KINDS;
    if (schedule->missed == MISSED_KINDS)
        return say(why, "missed must be 'once', 'skip' or 'all'");
    if (every.type == PACK_STR && has_blank(every.bytes)) {
        const size_t said = why->size;
        buffer_append_text(why, "every: ");
        const bool good = cron_parse(every.bytes, &schedule->cron, why);
        why->size = good ? said : why->size;
        return good;
    }
    if (every.type == PACK_NIL || convert_ms(&every, &ms) != NULL || ms < SCHEDULE_MIN_MS ||
        ms > (double)SCHEDULE_MAX_MS)
        return say(why, "every must be a time of 100 ms to 366 days, like '5m', or a cron text, like "
                        "'30 6 * * mon-fri'");
    schedule->every_ms = (uint64_t)ms;
    if (schedule->missed == MISSED_ALL && schedule->every_ms < SCHEDULE_ALL_MIN_MS)
        return say(why, "missed = 'all' needs an every of at least one minute");
    return true;
}

uint64_t schedule_after(const struct schedule *schedule, uint64_t due_ms, uint64_t ms)
{
    if (schedule->zone.file.size > 0)
        return cron_local_after(&schedule->cron, &schedule->zone, ms);
    if (schedule->every_ms == 0)
        return cron_after(&schedule->cron, ms);
    return due_ms + ((ms - due_ms) / schedule->every_ms + 1) * schedule->every_ms;
}

uint64_t schedule_until(const struct schedule *schedule, uint64_t due_ms, uint64_t ms)
{
    if (schedule->zone.file.size > 0)
        return cron_local_until(&schedule->cron, &schedule->zone, ms);
    if (schedule->every_ms == 0)
        return cron_until(&schedule->cron, ms);
    return ms - (ms - due_ms) % schedule->every_ms;
}

uint64_t schedule_move(const struct schedule *old, const struct schedule *schedule, uint64_t due_ms,
                       uint64_t now_ms)
{
    uint64_t last_ms = due_ms - 1 < now_ms ? due_ms - 1 : now_ms;
    if (old->zone.file.size > 0 && schedule->zone.file.size > 0 && !cron_is_hourly(&old->cron)) {
        const int64_t ran = (int64_t)(cron_local_until(&old->cron, &old->zone, due_ms - 1) / 1000);
        const int64_t moved = time_zone_to_utc(&schedule->zone, ran + time_zone_period(&old->zone, ran).offset);
        last_ms = ran > 0 && moved > 0 ? (uint64_t)moved * 1000 : last_ms;
    }
    return schedule_after(schedule, last_ms, last_ms);
}

bool schedule_same_times(const struct schedule *left, const struct schedule *right)
{
    for (int i = 0; i < CRON_FIELDS; i++)
        if (left->cron.fields[i] != right->cron.fields[i])
            return false;
    return left->every_ms == right->every_ms && left->cron.either_day == right->cron.either_day;
}

bool schedule_is_sound(const struct schedule *schedule)
{
    if (schedule->missed >= MISSED_KINDS || schedule->every_ms > SCHEDULE_MAX_MS)
        return false;
    return schedule->every_ms > 0 || cron_is_sound(&schedule->cron);
}
