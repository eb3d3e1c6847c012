/* library/operations.c - init, deploy, backup and restore. The first three are chains of requests, in which each callback sends the
 * next request, and the last one calls the program back. */
#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "library/backup_file.h"
#include "library/calls.h"
#include "library/process.h"
#include "library/program_disk.h"
#include "library/settings.h"
#include "node/thread.h"
#include "replica/restore/restore.h"
#include "script/extension/tzdata.h"
#include "script/host/vm.h"
#include "script/module/time_zones.h"
#include "wire/json_write.h"
#include "wire/request.h"

enum { PIECE_BYTES = 1024 * 1024, INIT_TIMEOUT_MS = 60000 };

struct operation {
    struct tidelock *node;
    struct tidelock_request_options options;
    tidelock_callback callback;
    void *context;
    uint64_t id;         /* of its first request */
    const char *failure; /* the code of an error in this process, whose message is `why` */
    struct buffer why;
    struct buffer bytes; /* the bundle, or the result of tidelock.snapshot */
    struct buffer value; /* of the program's answer */

    const struct tidelock_service *service; /* deploy */
    struct buffer drop;                     /* a packed copy of that option */
    struct buffer outcome;                  /* of a deploy that has succeeded; no later error replaces it */
    struct buffer kept_rules;               /* the note of tzdata_settle */
    const char *const *finding;             /* the one of FINDINGS that was asked for */

    struct tidelock_disk table; /* backup */
    struct disk *disk;
    struct disk_file *file;
    char name[256], temporary[DISK_NAME_MAX];
    uint64_t index, size, offset;
};

static struct operation *operation_new(struct tidelock *node, const struct tidelock_request_options *options,
                                       tidelock_callback callback, void *context)
{
    struct operation *self = mem_alloc(sizeof *self);
    *self = (struct operation){.node = node, .callback = callback, .context = context};
    if (options != NULL && !settings_copy_sized(&self->options, sizeof self->options, options)) {
        self->failure = "BAD_REQUEST";
        buffer_append_text(&self->why, settings_wrong_size);
    }
    return self;
}

static void close_disk(struct operation *self)
{
    if (self->file != NULL) {
        self->disk->close(self->disk, self->file);
        (void)self->disk->remove(self->disk, self->temporary);
    }
    if (self->disk != NULL)
        self->disk->free(self->disk);
}

static void operation_free(struct operation **self)
{
    buffer_close(&(*self)->value);
    buffer_close(&(*self)->drop);
    buffer_close(&(*self)->outcome);
    buffer_close(&(*self)->kept_rules);
    buffer_close(&(*self)->why);
    buffer_close(&(*self)->bytes);
    mem_free(*self);
}

/* Calls the program back with `outcome`, `failure`, or else `answer`, whose value is MessagePack. Frees the operation. */
static void finish(struct operation *operation, struct tidelock_answer answer)
{
    __attribute__((cleanup(operation_free))) struct operation *self = operation; /* the callback may throw */
    struct buffer *value = &self->value;
    close_disk(self);
    buffer_append_byte(&self->why, 0);
    if (self->outcome.size > 0)
        answer = (struct tidelock_answer){
            .value = (const char *)self->outcome.data, .size = self->outcome.size, .index = self->index};
    else if (self->failure != NULL)
        answer = (struct tidelock_answer){
            .code = self->failure, .message = (char *)self->why.data, .value = "\xc0", .size = 1, .definite = true};
    const struct number_mode mode = number_mode_reset();
    if (self->options.msgpack)
        buffer_append(value, answer.value, answer.size);
    else
        CHECK(json_write_message(value, slice_make(answer.value, answer.size), SIZE_MAX / 2) == STATUS_OK);
    number_mode_restore(&mode);
    answer.size = value->size;
    buffer_append_byte(value, 0);
    answer.value = (const char *)value->data;
    answer.id = self->id;
    answer.last = true;
    if (self->callback != NULL)
        self->callback(self->context, &answer);
}

/* Sends a request, and frees `args`. If it is not accepted, the operation ends, and calls back unless this was its first
 * request. One that has failed already sends a ping, so that its callback runs in tidelock_poll like any other. */
static uint64_t send_next(struct operation *self, const char *name, struct buffer *args, tidelock_callback next)
{
    const struct tidelock_request_options options = {
        .size = sizeof options, .timeout_ms = self->options.timeout_ms, .msgpack = true, .args_size = args->size};
    const uint64_t id = (self->id != 0 ? calls_continue : tidelock_call)(
        self->node, self->failure != NULL ? "tidelock.ping" : name, (const char *)args->data, &options, next, self);
    buffer_close(args);
    if (id == 0) {
        self->callback = self->id != 0 ? self->callback : NULL;
        self->failure = "BUSY";
        buffer_append_text(&self->why, "the node is stopping, or too many requests are open");
        finish(self, (struct tidelock_answer){0});
    }
    return id;
}

/* Returns false after ending an operation that has failed before it has changed anything. */
static bool continues(struct operation *self, const struct tidelock_answer *answer)
{
    struct tidelock_answer refusal = *answer;
    self->id = self->id != 0 ? self->id : answer->id;
    if (self->failure == NULL && answer->code == NULL)
        return true;
    refusal.definite = true;
    finish(self, refusal);
    return false;
}

static void on_done(void *self, const struct tidelock_answer *answer)
{
    finish(self, *answer);
}

static void on_initialized(void *self, const struct tidelock_answer *answer)
{
    if (continues(self, answer))
        finish(self, *answer);
}

uint64_t tidelock_init(struct tidelock *node, const struct tidelock_request_options *options,
                       tidelock_callback callback, void *context)
{
    struct operation *self = operation_new(node, options, callback, context);
    if (self->options.timeout_ms == 0)
        self->options.timeout_ms = INIT_TIMEOUT_MS;
    return send_next(self, "tidelock.init", &(struct buffer){0}, on_initialized);
}

/* --- deploy --------------------------------------------------------------------------------------------------- */

/* What a deploy has done to the stored rows, by its names in tidelock.code. */
static const char *const FINDINGS[] = {"removed", "misfits", NULL};

/* Takes the result of tidelock.deploy, and then adds each finding to it. */
static void on_deployed(void *context, const struct tidelock_answer *answer)
{
    struct operation *self = context;
    const struct slice value = slice_make(answer->value, answer->size);
    struct buffer args = {0}, longer = {0};
    struct slice mount;
    if (answer->code != NULL) {
        finish(self, *answer);
        return;
    }
    if (self->finding == NULL) {
        if (self->kept_rules.size > 0)
            pack_put_text(pack_fields_from(&self->outcome, value), "kept_rules", buffer_slice(&self->kept_rules));
        else
            buffer_append(&self->outcome, value.data, value.size);
        self->index = answer->index;
    } else if (!slice_is(value, "\xc0")) {
        pack_put_packed(pack_fields_from(&longer, buffer_slice(&self->outcome)), *self->finding, value);
        buffer_close(&self->outcome);
        self->outcome = longer;
    }
    /* During a migration, the findings are still those of the previous deploy. */
    const bool migrates = self->finding == NULL && slice_is(pack_own_field(value, "migrating"), "\xc3");
    self->finding = self->finding == NULL ? FINDINGS : self->finding + 1;
    if (migrates || *self->finding == NULL) {
        finish(self, *answer);
        return;
    }
    CHECK(bundle_mount(buffer_slice(&self->bytes), &mount) == STATUS_OK);
    pack_array(&args, 2);
    pack_text(&args, mount);
    pack_text(&args, slice_text(*self->finding));
    (void)send_next(self, "tidelock.code", &args, on_deployed);
}

static void send_deploy(struct operation *self, struct slice expect)
{
    const struct slice bundle = buffer_slice(&self->bytes);
    struct buffer args = {0};
    struct slice mount;
    enum bundle_kind kind;
    CHECK(bundle_kind(bundle, &kind) == STATUS_OK && bundle_mount(bundle, &mount) == STATUS_OK);
    pack_array(&args, 2);
    const struct pack_fields map = pack_fields(&args);
    if (self->options.accept_misfits)
        pack_put_boolean(map, "accept_misfits", true);
    if (self->drop.size > 0)
        pack_put_packed(map, "drop", buffer_slice(&self->drop));
    pack_put_text(map, "expect", expect);
    pack_put_string(map, "kind", bundle_kind_name(kind));
    pack_put_text(map, "mount", mount);
    pack_text(&args, bundle);
    (void)send_next(self, "tidelock.deploy", &args, kind == BUNDLE_MACHINE ? on_deployed : on_done);
}

/* Takes the deployed bundle, whose rules of time zones may stay. */
static void on_bundle(void *context, const struct tidelock_answer *answer)
{
    struct operation *self = context;
    struct buffer settled = {0};
    char expect[HASH128_TEXT_BYTES];
    if (!continues(self, answer))
        return;
    const struct slice deployed = pack_text_of(slice_make(answer->value, answer->size));
    tzdata_settle(deployed, buffer_slice(&self->bytes), &settled, &self->kept_rules);
    buffer_close(&self->bytes);
    self->bytes = settled;
    hash128_text(bundle_hash(deployed), expect);
    send_deploy(self, slice_text(expect));
}

static void on_code(void *context, const struct tidelock_answer *answer)
{
    struct operation *self = context;
    struct pack_reader reader = pack_reader_make(slice_make(answer->value, answer->size));
    struct slice mount, expect = slice_text("");
    struct buffer args = {0};
    enum bundle_kind kind;
    uint32_t count = 0;
    if (!continues(self, answer))
        return;
    const struct slice bundle = buffer_slice(&self->bytes);
    CHECK(bundle_kind(bundle, &kind) == STATUS_OK && bundle_mount(bundle, &mount) == STATUS_OK &&
          pack_read_array(&reader, &count) == STATUS_OK);
    for (; count > 0; count--) {
        const struct slice code = pack_own_next(&reader);
        if (slice_is(pack_field_text(code, "kind"), bundle_kind_name(kind)) &&
            slice_equal(pack_field_text(code, "mount"), mount))
            expect = pack_field_text(code, "hash");
    }
    if (expect.size == 0 || !bundle_source(bundle, TIME_ZONES_SOURCE ".lua", &(struct slice){0})) {
        send_deploy(self, expect);
        return;
    }
    pack_array(&args, 1);
    pack_text(&args, mount);
    (void)send_next(self, "tidelock.code", &args, on_bundle);
}

/* Runs on a thread of its own, like the services of tidelock_open. */
static void *build(void *context)
{
    struct operation *self = context;
    if (settings_bundle(BUNDLE_ANY, self->service, &self->bytes, &self->why) != STATUS_OK)
        self->failure = "SCRIPT_ERROR";
    return NULL;
}

uint64_t tidelock_deploy(struct tidelock *node, const struct tidelock_service *service,
                         const struct tidelock_request_options *options, tidelock_callback callback, void *context)
{
    struct operation *self = operation_new(node, options, callback, context);
    self->service = service;
    uint32_t count = 0;
    while (self->failure == NULL && self->options.drop != NULL && self->options.drop[count] != NULL)
        count++;
    if (count > 0)
        pack_array(&self->drop, count);
    for (uint32_t i = 0; i < count; i++)
        pack_text(&self->drop, slice_text(self->options.drop[i]));
    if (self->failure == NULL && service == NULL) {
        self->failure = "BAD_REQUEST";
        buffer_append_text(&self->why, "the service is NULL: give one with a `path` or a `source`");
    }
    if (self->failure == NULL && !thread_reserve(1)) {
        self->failure = "BUSY";
        buffer_append_text(&self->why, thread_shortage);
    }
    if (self->failure == NULL)
        CHECK_EQ(pthread_join(thread_start("tidelock-build", build, self), NULL), 0);
    return send_next(self, "tidelock.code", &(struct buffer){0}, on_code);
}

/* --- backup and restore --------------------------------------------------------------------------------------- */

/* Opens the disk of a backup, and sets `name`. */
static enum status open_disk(struct operation *self, const struct tidelock_disk *disk, const char *name)
{
    const char *wrong = disk != NULL ? settings_copy_disk(&self->table, disk) : NULL;
    enum status status = STATUS_OK;
    if (wrong == NULL && name != NULL && disk != NULL)
        self->disk = program_disk_open(&self->table);
    else if (wrong == NULL && name != NULL)
        status = backup_file_open_beside(name, &self->disk, &name, &self->why);
    if (wrong == NULL &&
        (name == NULL || name[0] == 0 || strlen(name) >= (disk != NULL ? DISK_NAME_MAX : sizeof self->name)))
        wrong = "`name` must be a file's name of at most 255 bytes, or 63 on a program's disk";
    if (wrong != NULL)
        buffer_append_text(&self->why, wrong);
    else
        snprintf(self->name, sizeof self->name, "%s", name);
    return wrong != NULL ? STATUS_INVALID : status;
}

static void note_status(struct operation *self, enum status status)
{
    if (status != STATUS_OK && self->why.size == 0)
        buffer_append_text(&self->why, self->disk->error(self->disk));
    if (status != STATUS_OK)
        self->failure = status == STATUS_EXISTS ? "EXISTS" : "FAILED";
}

static uint64_t number_of(struct slice map, const char *name)
{
    struct pack_reader reader = pack_reader_make(pack_own_field(map, name));
    uint64_t number = 0;
    CHECK(pack_read_u64(&reader, &number) == STATUS_OK);
    return number;
}

static void keep_backup(struct operation *self)
{
    enum status status = self->disk->sync(self->disk, self->file);
    self->disk->close(self->disk, self->file);
    self->file = NULL;
    if (status == STATUS_OK)
        status = snapshot_check(self->disk, self->temporary, NULL, &self->why);
    if (status == STATUS_OK)
        status = backup_file_publish(self->disk, self->temporary, self->name, &self->why);
    note_status(self, status);
    if (status == STATUS_OK)
        (void)tidelock_call(self->node, "tidelock.backup_done", NULL, NULL, NULL, NULL); /* only for a metric */
    else
        (void)self->disk->remove(self->disk, self->temporary);
    finish(self, (struct tidelock_answer){
                     .value = (const char *)self->bytes.data, .size = self->bytes.size, .index = self->index});
}

/* Takes the result of tidelock.snapshot, and then each piece of the file. */
static void on_piece(void *context, const struct tidelock_answer *answer)
{
    struct operation *self = context;
    const struct slice value = slice_make(answer->value, answer->size), piece = pack_text_of(value);
    struct buffer args = {0};
    if (!continues(self, answer))
        return;
    if (self->bytes.size == 0) {
        buffer_append(&self->bytes, value.data, value.size);
        self->index = number_of(value, "index");
        self->size = number_of(value, "bytes");
    } else if (piece.size == 0) {
        self->size = self->offset; /* snapshot_check reports that the file is too short */
    } else {
        note_status(self, self->disk->write_at(self->disk, self->file, self->offset, piece.data, piece.size));
        self->offset += piece.size;
    }
    if (!continues(self, answer))
        return;
    if (self->offset == self->size) {
        keep_backup(self);
        return;
    }
    pack_array(&args, 3);
    pack_u64(&args, self->index);
    pack_u64(&args, self->offset);
    pack_u64(&args, self->size - self->offset < PIECE_BYTES ? self->size - self->offset : PIECE_BYTES);
    (void)send_next(self, "tidelock.snapshot_read", &args, on_piece);
}

uint64_t tidelock_backup(struct tidelock *node, const struct tidelock_disk *disk, const char *name,
                         const struct tidelock_request_options *options, tidelock_callback callback, void *context)
{
    if (handle_is_inherited(node))
        return 0; /* another thread of the parent may have held a lock of the disk */
    struct operation *self = operation_new(node, options, callback, context);
    if (self->options.timeout_ms == 0)
        self->options.timeout_ms = REQUEST_TIMEOUT_MS_MAX;
    if (self->failure == NULL)
        note_status(self, open_disk(self, disk, name));
    if (self->failure == NULL) {
        if (disk == NULL)
            disk_posix_scratch(self->disk);
        backup_file_temporary_name(self->temporary);
        note_status(self, self->disk->open(self->disk, self->temporary, DISK_CREATE | DISK_EXCLUSIVE, &self->file));
    }
    return send_next(self, "tidelock.snapshot", &(struct buffer){0}, on_piece);
}

struct restoring {
    struct operation source;
    const struct settings *settings;
    enum status status;
};

/* Runs on a thread of its own, because it loads the backup's modules. */
static void *restore(void *context)
{
    struct restoring *self = context;
    const struct node_options *node = &self->settings->node;
    const struct tidelock_options *given = &self->settings->program;
    const struct restore_choices choices = {
        .keep_tokens = given->keep_tokens, .drop_tokens = given->drop_tokens, .keep_ids = given->keep_ids};
    const struct machine_options how = {.lua_bytes_max = node->lua_bytes_max};
    struct snapshot_progress progress = {0};
    struct restore_report report = {0};
    const char *layout_error = vm_layout_error();
    if (layout_error != NULL) {
        buffer_append_text(&self->source.why, layout_error);
        self->status = STATUS_UNSUPPORTED;
        return NULL;
    }
    log_redirect((struct log_sink){.used = true});
    struct disk *target = node->open_disk != NULL ? node->open_disk(node->disk_context) : NULL;
    if (target == NULL &&
        (self->status = disk_posix_open(node->data, true, true, &target, &self->source.why)) != STATUS_OK)
        return NULL;
    self->status = restore_file(self->source.disk, self->source.name, &how, &choices, target, SNAPSHOT_ANEW_STEP,
                                &progress, &report, &self->source.why);
    target->free(target);
    return NULL;
}

bool tidelock_restore(const struct tidelock_options *options, const struct tidelock_disk *disk, const char *name,
                      struct tidelock_error *error)
{
    struct restoring self = {0};
    struct settings *settings = NULL;
    struct buffer *why = &self.source.why;
    const char *objection = process_prepare();
    if (objection == NULL && !thread_reserve(2))
        objection = thread_shortage;
    buffer_append_text(why, objection != NULL ? objection : "");
    int code = objection != NULL ? NODE_EXIT_FAILED : settings_make(options, &settings, why);
    self.settings = settings;
    if (code == NODE_EXIT_OK && (self.status = open_disk(&self.source, disk, name)) == STATUS_OK)
        CHECK_EQ(pthread_join(thread_start("tidelock-build", restore, &self), NULL), 0);
    if (self.status != STATUS_OK)
        code = self.status == STATUS_LOCKED   ? TIDELOCK_LATER
               : self.status == STATUS_EXISTS ? TIDELOCK_CONFIG
                                              : TIDELOCK_FAILED;
    buffer_append_byte(why, 0);
    if (error != NULL) {
        error->code = code;
        snprintf(error->message, sizeof error->message, "%s", (const char *)why->data);
    }
    thread_release();
    close_disk(&self.source);
    buffer_close(why);
    settings_free(settings);
    return code == NODE_EXIT_OK;
}
