-- tidelock/node_native.lua: libtidelock's functions for tidelock/node.lua, with Lua values in place of C structs.
local wire = require 'tidelock.wire'

-- The part of src/library/tidelock.h that this file uses. A struct that has a `size` may end early.
local HEADER = [[
struct tidelock;
struct tidelock_disk;
struct tidelock_error { int code; char message[2048]; };
struct tidelock_service { const char *mount; const char *path; const char *source; };
struct tidelock_state { const char *role; uint64_t leader; uint64_t term; bool service_differs; };
struct tidelock_options { size_t size; const char *data; uint64_t id; const char *cluster; const char *service;
  const struct tidelock_service *services; size_t services_count; const char *listen; const char *advertise;
  const char *key, *tls_cert, *tls_key, *tls_ca; bool allow_plain, insecure; uint32_t heartbeat_ms; uint32_t election_ms;
  uint64_t memory_bytes; void *context; void (*on_stop)(void *context, const struct tidelock_error *reason);
  void (*log)(void *context, int level, const char *line); int log_level; const struct tidelock_disk *disk;
  int (*dial)(void *context, uint64_t id, const char *address); const char *trace; const char *http_host, *http_origin;
  const char *binary; const char *const *settings; const char *join;
  void (*on_change)(void *context, const struct tidelock_state *state); bool keep_tokens, drop_tokens, keep_ids; };
struct tidelock_request_options { size_t size; uint32_t timeout_ms; int read; bool msgpack; size_t args_size;
  const char *session; uint64_t seq, done_below; const char *from; const char *prefix; const char *traceparent;
  const char *const *drop; bool accept_misfits; };
struct tidelock_answer { uint64_t id; const char *code; const char *message; const char *value; size_t size; uint64_t index;
  const char *position; bool definite; bool last; uint32_t command; bool unchanged; };
typedef void (*tidelock_callback)(void *context, const struct tidelock_answer *answer);
struct tidelock *tidelock_open(const struct tidelock_options *options, struct tidelock_error *error);
void tidelock_log_stderr(void *context, int level, const char *line);
void tidelock_close(struct tidelock *node);
bool tidelock_cancel(struct tidelock *node, uint64_t id);
uint64_t tidelock_init(struct tidelock *node, const struct tidelock_request_options *options, tidelock_callback callback, void *context);
uint64_t tidelock_deploy(struct tidelock *node, const struct tidelock_service *service,
  const struct tidelock_request_options *options, tidelock_callback callback, void *context);
uint64_t tidelock_backup(struct tidelock *node, const struct tidelock_disk *disk, const char *name,
  const struct tidelock_request_options *options, tidelock_callback callback, void *context);
bool tidelock_restore(const struct tidelock_options *options, const struct tidelock_disk *disk, const char *name,
  struct tidelock_error *error);
int tidelock_poll(struct tidelock *node, int timeout_ms);
int tidelock_fd(struct tidelock *node);
]]
local REQUEST = [[uint64_t tidelock_%s(struct tidelock *node, const char *name, const char *args,
  const struct tidelock_request_options *options, tidelock_callback callback, void *context);]]

-- Under names of their own, because the program may declare these functions differently.
local SYSTEM = [[
struct tidelock_time { long seconds, nanoseconds; };
int tidelock_clock(int clock, struct tidelock_time *time) asm("clock_gettime");
int tidelock_pause(void *fds, unsigned long count, int ms) asm("poll");
]]
local CLOCK_MONOTONIC = 1

local CODES = { 'FAILED', 'USAGE', [75] = 'LATER', [78] = 'CONFIG' }
local READS = { linearizable = 0, lease = 1, stale = 2 }
local LEVELS = { error = 1, warn = 2, info = 3, debug = 4, trace = 5 }
-- The fields of the struct. The library parses all other options, from `settings`.
local OPTIONS = { data = 'string', id = 'number', cluster = 'string', service = 'string', services = 'table', listen = 'string',
  advertise = 'string', key = 'string', tls_cert = 'string', tls_key = 'string', tls_ca = 'string', allow_plain = 'boolean',
  insecure = 'boolean', heartbeat_ms = 'number', election_ms = 'number', memory_bytes = 'number', timeout = 'number',
  log = 'string', trace = 'string', http_host = 'string', http_origin = 'string', binary = 'string', on_change = 'function',
  keep_tokens = 'boolean', drop_tokens = 'boolean', keep_ids = 'boolean' }
local ALSO = { memory_bytes = 'string', http_host = 'table', http_origin = 'table' } -- as in --config

---@class tidelock.node_handle
---@field pointer ffi.cdata*
---@field context ffi.cdata* what the callbacks get
---@field answers tidelock.node_answer[] received, and not yet taken
---@field stop? string why the node has stopped; '' if it was closed

---@class tidelock.node_answer
---@field id? number
---@field value? string MessagePack
---@field error? tidelock.error
---@field index? integer
---@field position? string
---@field last? boolean
---@field unchanged? boolean
---@field state? tidelock.node_state in place of all other fields

---@alias tidelock.node_state { role: string, leader?: number, term: number, service_differs: boolean }

-- Compiled code must not call a C function that calls back.
if jit then jit.off(true, true) end

-- The table is weak, so that a node can be collected. Its last callbacks then find no handle.
local ffi, C, callbacks
local handles, opened = setmetatable({}, { __mode = 'v' }), 0

local function handle_of(context) return handles[tonumber(ffi.cast('intptr_t', context))] end
local function optional(pointer) return pointer ~= nil and ffi.string(pointer) or nil end

local function on_answer(context, answer)
  local handle = handle_of(context)
  if not handle then return end
  local copy = { id = tonumber(answer.id), value = ffi.string(answer.value, answer.size), index = tonumber(answer.index),
    position = optional(answer.position), last = answer.last, unchanged = answer.unchanged }
  if answer.code ~= nil then
    copy.error = { code = ffi.string(answer.code), message = ffi.string(answer.message), definite = answer.definite,
      index = copy.index, command = answer.command > 0 and answer.command or nil }
  end
  handle.answers[#handle.answers + 1] = copy
end

local function on_stop(context, reason)
  local handle = handle_of(context)
  if handle then handle.stop = ffi.string(reason.message) end
end

local function on_change(context, state)
  local handle = handle_of(context)
  if not handle then return end
  handle.answers[#handle.answers + 1] = { state = { role = ffi.string(state.role), leader = state.leader ~= 0 and tonumber(state.leader) or nil,
    term = tonumber(state.term), service_differs = state.service_differs } }
end

local function close(pointer) C.tidelock_close(pointer) end

local function take_answers(handle)
  local answers = handle.answers
  handle.answers = {}
  for _, answer in ipairs(answers) do
    if answer.error then wire.error(answer.error).data = select(2, wire.unpack(answer.value)) end
  end
  return answers, handle.stop
end

local native = {}

--- Appends "NAME=VALUE" for a value, or for each entry of a list or a map, as --config reads them.
local function add_setting(settings, name, value)
  local list = {}
  for key, one in pairs(type(value) == 'table' and value or { value }) do
    local text = type(one) == 'number' and one % 1 == 0 and ('%.0f'):format(one) or tostring(one)
    list[#list + 1] = ('%s=%s%s'):format(name, type(key) == 'string' and key .. '=' or '', text)
  end
  table.sort(list)
  for _, setting in ipairs(list) do settings[#settings + 1] = setting end
end

--- Copies the options to their struct, which borrows the strings, or to `settings`. Returns what is wrong, if anything.
---@return string?
local function fill(struct, options, settings)
  if type(options) ~= 'table' then return "open takes a table, such as { data = 'data', service = 'kv.lua' }" end
  for name, value in pairs(options) do
    if not OPTIONS[name] or type(value) == ALSO[name] then add_setting(settings, name, value)
    elseif type(value) ~= OPTIONS[name] then return ('`%s` must be a %s'):format(name, OPTIONS[name])
    elseif name == 'log' then -- the node's threads write the log, and they cannot call Lua
      if not LEVELS[value] then return "`log` must be 'error', 'warn', 'info', 'debug' or 'trace'" end
      struct.log, struct.log_level = C.tidelock_log_stderr, LEVELS[value]
    elseif name == 'on_change' then struct.on_change = callbacks.change
    elseif name ~= 'services' and name ~= 'timeout' then
      struct[name] = value
      if type(value) == 'number' and tonumber(struct[name]) ~= value then return ('`%s` must be a whole number in its range'):format(name) end
    end
  end
end

---@param options table
---@param backup? string a file to restore, in place of starting a node
---@return tidelock.node_handle? handle
---@return string? code
---@return string? message
function native.open(options, backup)
  opened = opened + 1
  local handle, services, settings = { context = ffi.cast('void *', opened), answers = {} }, {}, {}
  local struct = ffi.new('struct tidelock_options', { context = handle.context, on_stop = callbacks.stop })
  local wrong = fill(struct, options, settings)
  if wrong then return nil, 'USAGE', wrong end
  for mount, path in pairs(options.services or {}) do
    if type(path) ~= 'string' then return nil, 'USAGE', "`services` must have files, such as { 'kv.lua', jobs = 'queue.lua' }" end
    services[#services + 1] = { mount = type(mount) == 'string' and mount or nil, path = path }
  end
  local array = ffi.new('struct tidelock_service[?]', #services, services)
  local strings = ffi.new('const char *[?]', #settings + 1)
  for i, setting in ipairs(settings) do strings[i - 1] = setting end
  struct.size, struct.services, struct.services_count, struct.settings = ffi.sizeof(struct), array, #services, strings
  local err = ffi.new 'struct tidelock_error'
  if backup and C.tidelock_restore(struct, nil, backup, err) then return handle end
  local pointer = not backup and C.tidelock_open(struct, err) or nil
  if pointer == nil then return nil, CODES[err.code], ffi.string(err.message) end
  handle.pointer, handles[opened] = ffi.gc(pointer, close), handle
  return handle
end

---@param kind 'call'|'query'|'live'|'watch'|'init'|'deploy'|'backup'
---@param name string|table|nil for a deploy, the fields of the service; for a backup nil, and `args` is the path
---@param args? string MessagePack, or the topic of a watch
---@return number id 0 if the request was not accepted
function native.send(handle, kind, name, args, options)
  local struct = ffi.new('struct tidelock_request_options', { msgpack = true, args_size = args and #args,
    timeout_ms = math.min(options.timeout_ms or 0, 2 ^ 31), read = READS[options.read or 'linearizable'] or -1,
    session = options.session, seq = options.seq, done_below = options.done_below,
    from = options.from, prefix = options.prefix, traceparent = options.traceparent, accept_misfits = options.accept_misfits })
  struct.size = ffi.sizeof(struct)
  if kind == 'init' then return assert(tonumber(C.tidelock_init(handle.pointer, struct, callbacks.answer, handle.context))) end
  if kind == 'deploy' then
    local service, drop = ffi.new('struct tidelock_service', name), ffi.new('const char *[?]', #options.drop + 1)
    for i, map in ipairs(options.drop) do drop[i - 1] = map end
    struct.drop, handle.drop = drop, drop -- the struct does not keep the array alive
    return assert(tonumber(C.tidelock_deploy(handle.pointer, service, struct, callbacks.answer, handle.context)))
  end
  return assert(tonumber(C['tidelock_' .. kind](handle.pointer, name, args, struct, callbacks.answer, handle.context)))
end

---@return tidelock.node_answer[] answers
---@return string? stop
function native.poll(handle, ms)
  C.tidelock_poll(handle.pointer, ms)
  return take_answers(handle)
end

---@return tidelock.node_answer[] answers
---@return string? stop
function native.close(handle)
  close(ffi.gc(handle.pointer, nil))
  return take_answers(handle)
end

function native.cancel(handle, id) C.tidelock_cancel(handle.pointer, id) end
function native.fd(handle) return C.tidelock_fd(handle.pointer) end
function native.sleep(ms) ffi.C.tidelock_pause(nil, 0, ms) end

---@return number ms
function native.now()
  local time = ffi.new 'struct tidelock_time'
  ffi.C.tidelock_clock(CLOCK_MONOTONIC, time)
  return tonumber(time.seconds) * 1000 + tonumber(time.nanoseconds) / 1e6
end

return require 'tidelock.libraries'.load('tidelock.node', 'libtidelock.so.0', 'libtidelock0', function(library)
  ffi, C = require 'ffi', library
  ffi.cdef(HEADER .. SYSTEM)
  for kind in ('call query live watch'):gmatch '%S+' do ffi.cdef(REQUEST:format(kind)) end
  callbacks = { answer = ffi.cast('tidelock_callback', on_answer), stop = ffi.cast('void (*)(void *, const struct tidelock_error *)', on_stop),
    change = ffi.cast('void (*)(void *, const struct tidelock_state *)', on_change) }
  return native
end)
