-- The wire floor: packing, entries, peer frames, requests.
local core = require 'spec.support.core'
local machine = require 'spec.support.machine'
local ffi = core.ffi
local C = core.load('raft/types.h', 'wire/pack.h', 'wire/entry.h', 'wire/message.h', 'wire/error.h', 'wire/request.h',
  'wire/json_read.h')

local OK, INCOMPLETE, INVALID, TOO_LARGE, TOO_DEEP, CORRUPT, UNSUPPORTED = 0, 1, 2, 3, 4, 5, 14

local function check(bytes) return tonumber(C.pack_check(core.slice(bytes))) end

local function random_value(random, depth)
  local kind = random(depth > 3 and 5 or 7)
  if kind == 1 then return random(2) == 1
  elseif kind == 2 then return random(-1000000, 1000000)
  elseif kind == 3 then return random() * 1e10 - 5e9
  elseif kind <= 5 then
    local out = {}
    for i = 1, random(0, 40) do out[i] = string.char(random(kind == 4 and 127 or 255)) end
    return table.concat(out)
  end
  local out = {}
  for i = 1, random(0, 5) do
    if kind == 6 then out[i] = random_value(random, depth + 1) else out['k' .. random(99)] = random_value(random, depth + 1) end
  end
  return out
end

describe('packing', function()
  it('gives the shortest form of numbers', function()
    for value, hex in pairs { [0] = '00', [127] = '7F', [128] = 'CC80', [-1] = 'FF', [-33] = 'D0DF', [65536] = 'CE00010000',
      [1.5] = 'CB3FF8000000000000', [2 ^ 53] = 'CF0020000000000000' } do
      assert.equal(hex, (machine.pack(value):gsub('.', function(c) return ('%02X'):format(c:byte()) end)))
    end
  end)

  it('takes back what it gave, and is canonical', function()
    local random = core.random(11)
    for _ = 1, 2000 do
      local bytes = machine.pack(random_value(random, 1))
      assert.equal(OK, check(bytes))
      assert.equal(bytes, machine.pack(machine.unpack(bytes)))
    end
  end)

  it('gives a map that counts its fields the bytes of one with a known size', function()
    for _, count in ipairs { 0, 1, 15, 16, 17, 65535, 65536, 65537 } do
      local known, counted = ffi.new('struct buffer'), ffi.new('struct buffer')
      C.pack_map(known, 2)
      C.pack_text(known, core.slice 'inner')
      C.pack_map(known, count)
      local outer = C.pack_fields(counted)
      local inner = C.pack_fields(C.pack_put(outer, 'inner'))
      for i = 1, count do
        C.pack_text(known, core.slice 'k')
        C.pack_u64(known, i)
        C.pack_put_u64(inner, 'k', i)
      end
      C.pack_text(known, core.slice 'last')
      C.pack_boolean(known, true)
      C.pack_put_boolean(outer, 'last', true)
      assert.is_true(ffi.string(known.data, known.size) == ffi.string(counted.data, counted.size), count)
      C.buffer_close(known)
      C.buffer_close(counted)
    end
  end)

  it('never takes a value that is cut short', function()
    local bytes = machine.pack { 1, 'text', { a = { true, 1.5 } }, ('x'):rep(300) }
    for size = 0, #bytes - 1 do assert.equal(INCOMPLETE, check(bytes:sub(1, size))) end
  end)

  it('finds a byte that is no UTF-8 wherever it stands in a text', function()
    for size = 1, 75 do
      assert.is_true(C.pack_is_utf8(core.slice(('x'):rep(size))))
      for at = 1, size do assert.is_false(C.pack_is_utf8(core.slice(('x'):rep(at - 1) .. '\128' .. ('x'):rep(size - at)))) end
    end
  end)

  it('finds the end, an escape and a control character wherever they stand in a text of JSON', function()
    local function read(text)
      local out = ffi.new('struct buffer')
      local why = C.json_to_pack(core.slice(text), C.JSON_NULL_ANYWHERE, C.NUMBER_LONG, out)
      local got = why == nil and ffi.string(out.data, out.size)
      C.buffer_close(out)
      return got
    end
    for before = 0, 34 do
      for _, after in ipairs { 0, 7, 20 } do
        local a, b = ('a'):rep(before), ('\195\169'):rep(after)
        assert.equal(machine.pack { a, b }, read(('["%s","%s"]'):format(a, b)))
        assert.equal(machine.pack(a .. '"' .. b), read(('"%s\\"%s"'):format(a, b)))
        assert.is_false(read('"' .. a .. '\31' .. b .. '"'))
      end
    end
  end)

  it('skips as far as a walk goes, whatever the first byte and wherever the bytes end', function()
    local walk, reader = ffi.new('struct pack_walk'), ffi.new('struct pack_reader')
    for first = 0, 255 do
      for _, list in ipairs { '', '\146' } do
        local bytes = list .. string.char(first) .. ('\2'):rep(34)
        for size = 0, #bytes do
          local slice = C.slice_make(bytes, size)
          C.pack_walk_begin(walk, false)
          reader.at, reader['end'] = slice.data, slice.data + size
          local walked, skipped = C.pack_walk_on(walk, slice, 1), C.pack_skip(reader, 1, nil)
          local after = slice.data + (walked == OK and walk.passed or 0)
          if walked ~= skipped or reader.at ~= after then error(('%q'):format(bytes:sub(1, size))) end
        end
      end
    end
  end)

  it('reads by the short ways as by the long ones, whatever the first byte and wherever the bytes end', function()
    local reader = ffi.new('struct pack_reader')
    local function text_of(text) return tostring(text.data) .. ' ' .. tonumber(text.size) end
    local readers = {
      { C.pack_read, C.pack_read_any, 'struct pack_item', function(item) return tonumber(item.type) .. ' ' .. text_of(item.bytes) end },
      { C.pack_read_text, C.pack_read_any_text, 'struct slice', text_of },
      { C.pack_read_array, C.pack_read_any_array, 'uint32_t[1]', function(count) return count[0] end },
    }
    local function outcome(read, type, show, slice)
      local got = ffi.new(type)
      reader.at, reader['end'] = slice.data, slice.data + slice.size
      return ('%d %d %s'):format(tonumber(read(reader, got)), tonumber(reader.at - slice.data), show(got))
    end
    for first = 0, 255 do
      local bytes = string.char(first) .. ('\2'):rep(33)
      for size = 0, #bytes do
        local slice = C.slice_make(bytes, size)
        for _, one in ipairs(readers) do
          assert.equal(outcome(one[2], one[3], one[4], slice), outcome(one[1], one[3], one[4], slice))
        end
      end
    end
  end)

  it('believes no count, no depth, no ext type', function()
    assert.equal(INCOMPLETE, check('\221\255\255\255\255'))
    assert.equal(INCOMPLETE, check('\223\127\255\255\255'))
    assert.equal(TOO_DEEP, check(('\145'):rep(40) .. '\192'))
    assert.equal(INVALID, check('\212\1\1'))
    assert.equal(INVALID, check('\193'))
    assert.equal(INVALID, check('\192\192'))
  end)

  it('survives mutated bytes (bug 49)', function()
    local random = core.random(12)
    for _ = 1, 5000 do
      local bytes = machine.pack(random_value(random, 1))
      local at = random(#bytes)
      check(bytes:sub(1, at - 1) .. string.char(random(0, 255)) .. bytes:sub(at + random(0, 2)))
    end
    assert.equal(OK, check('\192'))
  end)
end)

describe('an entry', function()
  local function encode(payload, previous)
    local out, entry = core.buffer(), ffi.new('struct entry[1]')
    entry[0].index, entry[0].term, entry[0].kind, entry[0].stamp_ms = 7, 3, 4, 1700000000000
    entry[0].payload = core.slice(payload)
    C.entry_encode(out, entry, previous or 0)
    return core.buffer_text(out), entry[0]
  end
  local function decode(bytes)
    local entry = ffi.new('struct entry[1]')
    return tonumber(C.entry_decode(core.slice(bytes), entry)), entry[0]
  end

  it('has the form that it had: crc and chain of a known record', function()
    local bytes, entry = encode('hello', 42)
    assert.equal(56, #bytes)
    assert.equal('18194727247749424413ULL', tostring(entry.chain))
    assert.equal(OK, (decode(bytes)))
  end)

  it('keeps its author apart from its payload, and within its body', function()
    local out = core.buffer()
    C.entry_encode(out, ffi.new('struct entry', { index = 1, payload = core.slice 'hello', author = core.slice 'key' }), 0)
    local bytes = core.buffer_text(out)
    local status, entry = decode(bytes)
    assert.same({ OK, 'hello', 'key' },
      { status, ffi.string(entry.payload.data, entry.payload.size), ffi.string(entry.author.data, entry.author.size) })
    local overlong = bytes:sub(1, 41) .. '\9' .. bytes:sub(43)
    assert.not_equal(OK, tonumber(C.entry_peek(core.slice(overlong), ffi.new 'struct entry')))
  end)

  it('is refused with any byte flipped', function()
    local bytes = encode('some payload')
    for at = 1, #bytes do
      local flipped = bytes:sub(1, at - 1) .. string.char(bit.bxor(bytes:byte(at), 16)) .. bytes:sub(at + 1)
      assert.not_equal(OK, (decode(flipped)))
    end
  end)

  it('is incomplete when cut short', function()
    local bytes = encode('some payload')
    for size = 0, #bytes - 1 do assert.equal(INCOMPLETE, (decode(bytes:sub(1, size)))) end
  end)

  it('chains to the one before it', function()
    local bytes, entry = encode('x', 99)
    assert.equal(entry.chain, C.entry_chain(core.slice(bytes), 99))
    assert.not_equal(entry.chain, C.entry_chain(core.slice(bytes), 98))
  end)
end)

describe('a peer frame', function()
  local message, used = ffi.new('struct message[1]'), ffi.new('size_t[1]')

  local function frame()
    local m, out = ffi.new('struct message[1]'), core.buffer()
    m[0].type = 3
    m[0].wall_ms = 5
    m[0].raft.type, m[0].raft.from, m[0].raft.to, m[0].raft.term = 2, 1, 2, 9
    m[0].raft.append_entries.prev_log_index, m[0].raft.append_entries.last_index = 10, 12
    m[0].raft.append_entries.epoch = 4
    C.message_encode(out, m, 3)
    return core.buffer_text(out) .. 'abc'
  end

  it('comes back as it was, records and all', function()
    local bytes = frame()
    assert.equal(OK, tonumber(C.message_decode(core.slice(bytes), message, used)))
    assert.equal(#bytes, tonumber(used[0]))
    assert.equal(12, tonumber(message[0].raft.append_entries.last_index))
    assert.equal('abc', core.text(message[0].records))
    assert.equal(5, tonumber(message[0].wall_ms))
  end)

  -- Fills a message, encodes it, and gives what is decoded.
  local function there_and_back(fill, records)
    local m, out = ffi.new('struct message[1]'), core.buffer()
    fill(m[0])
    C.message_encode(out, m, #(records or ''))
    local bytes = core.buffer_text(out) .. (records or '')
    assert.equal(OK, tonumber(C.message_decode(core.slice(bytes), message, used)))
    return message[0], #bytes
  end

  it('says what digests are compared, and nothing if none is', function()
    local function heartbeat(asked, index)
      return function(m)
        m.type, m.raft.type, m.raft.from, m.raft.to = 3, C.RAFT_APPEND_RESPONSE, 1, 2
        m.digests.asked, m.digests.index, m.digests.digest.lo, m.digests.digest.hi = asked, index, 7, 8
      end
    end
    local got, long = there_and_back(heartbeat(300, 200))
    assert.same({ 300, 200, 7, 8 }, { tonumber(got.digests.asked), tonumber(got.digests.index), tonumber(got.digests.digest.lo),
      tonumber(got.digests.digest.hi) })
    local none, short = there_and_back(heartbeat(0, 0))
    assert.same({ 0, 0, 0 }, { tonumber(none.digests.asked), tonumber(none.digests.index), tonumber(none.digests.digest.lo) })
    assert.is_true(short < long)
  end)

  it('tells of disks behind the fields that older versions know', function()
    for _, full in ipairs { false, true } do
      local got = there_and_back(function(m)
        m.type, m.raft.type, m.raft.from, m.raft.to = 3, C.RAFT_APPEND_RESPONSE, 1, 2
        m.disk.full, m.disk.snapshot = full, full and 0 or 9
      end)
      assert.same({ full, full and 0 or 9 }, { got.disk.full, tonumber(got.disk.snapshot) })
      assert.is_false(got.disk.hung)
      local hung = there_and_back(function(m)
        m.type, m.raft.type, m.raft.from, m.raft.to = 3, C.RAFT_APPEND_RESPONSE, 1, 2
        m.disk.hung, m.raft.append_response.wants_commits = true, full
      end)
      assert.same({ true, full }, { hung.disk.hung, hung.raft.append_response.wants_commits })
      local append = there_and_back(function(m)
        m.type, m.raft.type, m.raft.from, m.raft.to, m.closing = 3, C.RAFT_APPEND_ENTRIES, 1, 2, full
      end)
      assert.same({ full, 0 }, { append.closing, tonumber(append.prev_chain) })
    end
  end)

  it('tells of the progress in applying, and of who wants a transfer; 0 and false stand for older versions', function()
    for _, is_new in ipairs { false, true } do
      local answer = there_and_back(function(m)
        m.type, m.raft.type, m.raft.from, m.raft.to = 3, C.RAFT_APPEND_RESPONSE, 1, 2
        m.applies_next, m.disk.slow = is_new and 77 or 0, not is_new
      end)
      assert.same({ is_new and 77 or 0, not is_new }, { tonumber(answer.applies_next), answer.disk.slow })
      local order = there_and_back(function(m)
        m.type, m.raft.type, m.raft.from, m.raft.to, m.is_automatic = 3, C.RAFT_TIMEOUT_NOW, 1, 2, is_new
        m.is_optional, m.transfer = is_new, is_new and 7 or 0
      end)
      assert.same({ is_new, is_new, is_new and 7 or 0 }, { order.is_automatic, order.is_optional, tonumber(order.transfer) })
    end
  end)

  it('offers a snapshot, asks for it, and brings it piece by piece', function()
    local offer = there_and_back(function(m)
      m.type, m.raft.type, m.raft.from, m.raft.to = 3, C.RAFT_INSTALL_SNAPSHOT, 1, 2
      m.raft.install_snapshot.last_included_index, m.raft.install_snapshot.last_included_term = 90, 4
      m.raft.install_snapshot.epoch, m.snapshot.index, m.snapshot.bytes, m.snapshot.head_hash = 3, 90, 5000, 11
      m.snapshot.hash.lo, m.snapshot.hash.hi = 5, 6
    end)
    assert.same({ 90, 4, 3 }, { tonumber(offer.raft.install_snapshot.last_included_index),
      tonumber(offer.raft.install_snapshot.last_included_term), offer.raft.install_snapshot.epoch })
    assert.same({ 90, 5000, 11, 5, 6 }, { tonumber(offer.snapshot.index), tonumber(offer.snapshot.bytes),
      tonumber(offer.snapshot.head_hash), tonumber(offer.snapshot.hash.lo), tonumber(offer.snapshot.hash.hi) })
    local pull = there_and_back(function(m)
      m.type, m.pull.index, m.pull.offset, m.pull.progress, m.pull.again, m.pull.bad = 6, 90, 4096, 4100, true, false
    end).pull
    assert.same({ 90, 4096, 4100, true, false }, { tonumber(pull.index), tonumber(pull.offset), tonumber(pull.progress), pull.again,
      pull.bad })
    local piece = there_and_back(function(m) m.type, m.piece.index, m.piece.offset, m.piece.crc = 7, 90, 4096, 77 end, 'bytes')
    assert.same({ 4096, 77, 'bytes' }, { tonumber(piece.piece.offset), piece.piece.crc, core.text(piece.records) })
  end)

  it('asks for entries, and brings them; and has no number beyond the bound', function()
    local random = core.random(7)
    local numbers = { 'first', 'last', 'base', 'durable', 'durable_term' }
    for round = 1, 60 do
      local wished = { answer = round % 2 == 0, check = round % 3 == 0 }
      for _, name in ipairs(numbers) do wished[name] = 2 ^ random(40) + random(100) end
      local got = there_and_back(function(m) m.type, m.fetch = C.MESSAGE_FETCH, wished end, 'records')
      for name, value in pairs(wished) do assert.equal(value, tonumber(got.fetch[name]) or got.fetch[name]) end
      assert.equal('records', core.text(got.records))
      local out = core.buffer()
      got.fetch[numbers[round % #numbers + 1]] = 2 ^ 63
      C.message_encode(out, got, 0)
      assert.not_equal(OK, tonumber(C.message_decode(C.buffer_slice(out), message, used)))
    end
  end)

  it('offers a snapshot in an answer about entries, and asks for that file', function()
    local file = { index = 90, term = 3, bytes = 4096, hash = { hi = 2ULL ^ 63 + 1, lo = 5 }, head_hash = 2ULL ^ 63 + 2 }
    local got = there_and_back(function(m) m.type, m.fetch, m.snapshot = C.MESSAGE_FETCH, { answer = true, last = 80, term = 4 }, file end)
    assert.is_true(got.fetch.term == 4 and got.snapshot.hash.hi == file.hash.hi and got.snapshot.hash.lo == file.hash.lo)
    for _, name in ipairs { 'index', 'term', 'bytes', 'head_hash' } do assert.is_true(got.snapshot[name] == file[name]) end
    got = there_and_back(function(m) m.type, m.fetch = C.MESSAGE_FETCH, { answer = true, last = 80, term = 4 } end)
    assert.is_true(got.fetch.term == 0 and got.snapshot.index == 0)
    assert.is_true(there_and_back(function(m) m.type, m.pull.borrows = C.MESSAGE_SNAPSHOT_PULL, true end).pull.borrows)
  end)

  it('carries a transfer, and for how long a voter stands by its leader', function()
    local function raft(kind, fill)
      return there_and_back(function(m)
        m.type, m.raft.type, m.raft.from, m.raft.to, m.raft.term = 3, kind, 1, 2, 9
        fill(m.raft)
      end).raft
    end
    assert.equal(9, tonumber(raft(C.RAFT_TIMEOUT_NOW, function() end).term))
    assert.is_true(raft(C.RAFT_REQUEST_VOTE, function(r) r.request_vote.transfer = true end).request_vote.transfer)
    assert.is_false(raft(C.RAFT_REQUEST_VOTE, function(r) r.request_vote.pre_vote = true end).request_vote.transfer)
    assert.equal(700, raft(C.RAFT_APPEND_RESPONSE, function(r) r.append_response.vote_wait_ms = 700 end).append_response.vote_wait_ms)
    assert.is_true(raft(C.RAFT_APPEND_RESPONSE, function(r) r.append_response.wants_commits = true end).append_response.wants_commits)
  end)

  it('is refused when its head or body is changed', function()
    local bytes, random = frame(), core.random(4)
    for _ = 1, 2000 do
      local at = random(#bytes - 3)
      local flipped = bytes:sub(1, at - 1) .. string.char((bytes:byte(at) + random(255)) % 256) .. bytes:sub(at + 1)
      assert.not_equal(OK, tonumber(C.message_decode(core.slice(flipped), message, used)))
    end
  end)

  it('says how many bytes it needs', function()
    local bytes = frame()
    assert.equal(INCOMPLETE, tonumber(C.message_decode(core.slice(bytes:sub(1, 20)), message, used)))
    assert.equal(#bytes, tonumber(used[0]))
    assert.equal(TOO_LARGE, tonumber(C.message_decode(core.slice(('\255'):rep(16)), message, used)))
    assert.equal(CORRUPT, tonumber(C.message_decode(core.slice(('\0'):rep(16)), message, used)))
  end)
end)

describe('a request', function()
  local request, used = ffi.new('struct request[1]'), ffi.new('size_t[1]')
  local why, answerable = ffi.new('const char *[1]'), ffi.new('bool[1]')
  local function decode(value)
    local bytes = type(value) == 'string' and value or machine.pack(value)
    return tonumber(C.request_decode(core.slice(bytes), nil, request, used, why, answerable)), bytes
  end

  it('is read with its options', function()
    local status, bytes = decode { 0, 7, 'kv.set', { 'a', 1 }, { timeout_ms = 50, read = 'stale', query = true, forward = false } }
    assert.equal(OK, status)
    assert.equal('kv.set', core.text(request[0].name))
    assert.same({ 2, 50, tonumber(C.READ_STALE), true, false },
      { tonumber(request[0].args_count), request[0].timeout_ms, tonumber(request[0].read),
      request[0].query_only, request[0].forward })
    assert.equal(#bytes, tonumber(used[0]))
    assert.same({ 0, 0, 0, false },
      { tonumber(request[0].session.size), tonumber(request[0].seq), tonumber(request[0].done_below), request[0].dry_run })
  end)

  it('has options that are nested no deeper than a value', function()
    local head = '\149\0\7' .. machine.pack 'kv.set' .. '\144\129' .. machine.pack 'traceparent'
    assert.equal(OK, (decode(head .. ('\145'):rep(C.PACK_DEPTH_MAX - 1) .. '\1')))
    assert.equal(INVALID, (decode(head .. ('\145'):rep(C.PACK_DEPTH_MAX) .. '\1')))
  end)

  it('may be of a session, a dry run, and read on a lease', function()
    local status, bytes = decode { 0, 7, 'kv.set', {}, { session = '1f-9', seq = 12, done_below = 10, dry_run = true, read = 'lease' } }
    assert.equal(OK, status)
    assert.equal('1f-9', core.text(request[0].session))
    assert.same({ 12, 10, true, tonumber(C.READ_LEASE) }, { tonumber(request[0].seq), tonumber(request[0].done_below), request[0].dry_run,
      tonumber(request[0].read) })
    assert.equal(#bytes, tonumber(used[0]))
  end)

  for name, value in pairs { ['an unknown option'] = { 0, 7, 'kv.set', {}, { fast = true } }, ['a name that is no text'] = { 0, 7, 1, {} },
    ['arguments that are no list'] = { 0, 7, 'a.b', 'x' }, ['a bad read level'] = { 0, 7, 'a.b', {}, { read = 'fast' } },
    ['a session without a seq'] = { 0, 7, 'a.b', {}, { session = 's' } }, ['a seq without a session'] = { 0, 7, 'a.b', {}, { seq = 1 } },
    ['an empty session'] = { 0, 7, 'a.b', {}, { session = '', seq = 1 } }, ['seq 0'] = { 0, 7, 'a.b', {}, { session = 's', seq = 0 } },
    ['a session that is too long'] = { 0, 7, 'a.b', {}, { session = ('s'):rep(65), seq = 1 } },
    ['a seq that no number holds'] = { 0, 7, 'a.b', {}, { session = 's', seq = 2 ^ 53 + 2 } },
    ['done_below above seq'] = { 0, 7, 'a.b', {}, { session = 's', seq = 1, done_below = 2 } },
    ['a dry_run that is no boolean'] = { 0, 7, 'a.b', {}, { dry_run = 1 } } } do
    it('with ' .. name .. ' is refused, and can be answered', function()
      assert.equal(INVALID, (decode(value)))
      assert.is_true(answerable[0])
      assert.equal(7, tonumber(request[0].id))
    end)
  end

  it('has a size, which is larger for code', function()
    local mib = ('x'):rep(1024 * 1024)
    local two, nine = mib:rep(2), mib:rep(9)
    assert.equal(OK, (decode { 0, 7, 'a.b', { two:sub(101) } }))
    assert.equal(TOO_LARGE, (decode { 0, 7, 'a.b', { two } }))
    assert.equal(OK, (decode { 0, 7, 'tidelock.deploy', { two } }))
    assert.equal(OK, (decode { 0, 7, 'tidelock.deploy', { nine:sub(101) } }))
    assert.equal(TOO_LARGE, (decode { 0, 7, 'tidelock.deploy', { nine } }))
    local function begun(value) return machine.pack(value):sub(1, -2) end
    assert.equal(TOO_LARGE, (decode(begun { 0, 7, 'a.b', { two } })))
    assert.equal(INCOMPLETE, (decode(begun { 0, 7, 'tidelock.deploy', { two } })))
    assert.equal(TOO_LARGE, (decode(begun { 0, 7, 'tidelock.deploy', { nine } })))
    assert.equal(TOO_LARGE, (decode(begun { 0, -7, 'tidelock.deploy', { two } })))
  end)

  it('that is none is refused, and cannot be answered', function()
    for _, value in ipairs { { 1, 7, 'a.b', {} }, { 2, 'event' }, { 0, { 1 }, 'a.b', {} }, { 0, true, 'a.b', {} },
      { 0, ('x'):rep(64), 'a.b', {} } } do
      assert.equal(INVALID, (decode(value)))
      assert.is_false(answerable[0])
    end
  end)

  it('with an id that is none is refused under what it sent', function()
    for _, id in ipairs { -1, 'abc', 2 ^ 32, 2 ^ 40, -2 ^ 40, 1.5, ('x'):rep(62) } do
      assert.equal(INVALID, (decode { 0, id, 'a.b', {} }))
      assert.same({ true, machine.pack(id) }, { answerable[0], core.text(request[0].odd_id) })
      local answer = core.buffer()
      C.response_error(answer, request, core.slice(machine.pack { code = 'BAD_REQUEST' }), true, 0)
      assert.same({ 1, id }, { unpack(machine.unpack(core.buffer_text(answer)), 1, 2) })
    end
  end)

  it('may be a notification, which has no id', function()
    assert.equal(OK, (decode { 2, 'kv.set', { 'a', 1 } }))
    assert.same({ true, false, 2 }, { request[0].notification, answerable[0], tonumber(request[0].args_count) })
  end)

  -- A timestamp, extensions of each form: the id is known, and where the next request begins.
  it('with a value of an ext type is refused under its id, and what follows can be read', function()
    for _, value in ipairs { '\214\255\1\2\3\4', '\215\255' .. ('x'):rep(8), '\212\1\1', '\213\1\1\1', '\216\1' .. ('x'):rep(16),
      '\199\3\1abc', '\199\12\255' .. ('x'):rep(12), '\200\0\3\1abc', '\201\0\0\0\3\1abc' } do
      local bytes = '\148\0\7\163a.b\146\145' .. value .. '\5'
      for size = 0, #bytes - 1 do assert.equal(INCOMPLETE, (decode(bytes:sub(1, size)))) end
      assert.equal(UNSUPPORTED, (decode(bytes .. bytes)))
      assert.same({ true, 7, #bytes }, { answerable[0], tonumber(request[0].id), tonumber(used[0]) })
    end
  end)

  it('that is too large, too deep or garbled within is refused under its id', function()
    for status, bytes in pairs { [TOO_LARGE] = '\148\0\7\163a.b\145\198\0\64\0\0' .. ('x'):rep(2 ^ 21),
      [INVALID] = '\148\0\7\163a.b\145\193' } do
      assert.equal(status, (decode(bytes)))
      assert.same({ true, 7, 0 }, { answerable[0], tonumber(request[0].id), tonumber(used[0]) })
    end
    assert.equal(INVALID, (decode('\148\0\7\163a.b' .. ('\145'):rep(200))))
    assert.same({ true, 7, 0 }, { answerable[0], tonumber(request[0].id), tonumber(used[0]) })
  end)

  -- The reader looks at no byte twice: else each piece costs as much as all before it.
  it('that comes in pieces costs no more than a whole one', function()
    local row, list = {}, {}
    for i = 1, 100 do row[i] = i end
    for i = 1, 2000 do list[i] = row end
    local bytes = machine.pack { 0, 7, 'a.b', list }
    local walk = ffi.new('struct pack_walk[1]')
    C.pack_walk_begin(walk, true)
    local slice = core.slice(bytes)
    for size = 1, #bytes - 1, 16 do
      slice.size = size
      assert(tonumber(C.request_decode(slice, walk, request, used, why, answerable)) == INCOMPLETE)
      local again = size - tonumber(walk[0].passed)
      assert(again < 110 or size < 2100, again) -- the row that is not whole; a list with fewer bytes than elements is not begun
    end
    slice.size = #bytes
    assert.equal(OK, tonumber(C.request_decode(slice, walk, request, used, why, answerable)))
    assert.same({ #bytes, 2000 }, { tonumber(used[0]), tonumber(request[0].args_count) })
  end)
end)

describe('the table of errors', function()
  it('is the contract', function()
    local rows = { BAD_REQUEST = '2 400 true', BAD_ARGS = '2 400 true', TOO_LARGE = '2 413 true', UNKNOWN_COMMAND = '2 404 true',
      NOT_FOUND = '5 404 true', EXISTS = '6 409 true', CONFLICT = '6 412 true', WRONG_CLUSTER = '3 503 true', PARKED = '3 503 true',
      SCRIPT_ERROR = '1 500 true', BUDGET = '1 500 true', DEPTH = '1 500 true', NOT_LEADER = '3 307 true', NO_LEADER = '3 503 true',
      BUSY = '3 503 true', TIMEOUT = '4 504 false', LOST = '4 504 false', DENIED = '7 403 true' }
    for name, expected in pairs(rows) do
      local row = C.error_row_named(name, #name)
      assert.equal(expected, ('%d %d %s'):format(row.exit_code, row.http_status, tostring(row.definite)))
    end
    assert.is_true(C.error_row_named('OUT_OF_STOCK', 12) == nil)
    assert.is_true(C.error_code_of_service('OUT_OF_STOCK', 12))
    assert.is_false(C.error_code_of_service('BUDGET', 6))
  end)
end)

describe('the starts of a directory', function()
  local function lives(...)
    local all = ffi.new('struct lives[1]')
    for _, wall in ipairs { ... } do C.lives_begin(all, wall, wall * 7) end
    return all
  end

  it('grow whatever the clock says, and the last ones are kept', function()
    local all = lives(1000, 500, 2000, 2000)
    assert.same({ 1000, 1001, 2000, 2001 }, { tonumber(all[0].list[0].began), tonumber(all[0].list[1].began), tonumber(all[0].list[2].began),
      tonumber(all[0].list[3].began) })
    for i = 1, 20 do C.lives_begin(all, 3000 + i, i) end
    assert.equal(C.LIVES_MAX, tonumber(all[0].count))
    assert.equal(3020, tonumber(C.lives_last(all).began))
  end)

  it('tell a copy from who started again', function()
    local original, copy = lives(1, 2, 3), lives(1, 2)
    local known = C.lives_last(original)
    assert.is_false(C.lives_lack(original, known))
    assert.is_true(C.lives_lack(copy, known))
    C.lives_begin(copy, 3, 99)
    assert.is_true(C.lives_lack(copy, known))
    C.lives_begin(original, 4, 4)
    assert.is_false(C.lives_lack(original, known))
    assert.is_false(C.lives_lack(lives(), known))      -- of an older version
    assert.is_false(C.lives_lack(lives(50), known))    -- began after an older version ran here
    assert.is_false(C.lives_lack(copy, ffi.new('struct life')))
  end)

  it('come back as they were; nonsense is none', function()
    local out, back = core.buffer(), ffi.new('struct lives[1]')
    C.lives_pack(lives(5, 6), out)
    local function read(bytes)
      local reader = ffi.new('struct pack_reader[1]', { C.pack_reader_make(core.slice(bytes)) })
      return tonumber(C.lives_unpack(reader, back))
    end
    assert.equal(OK, read(core.buffer_text(out)))
    assert.equal(2, tonumber(back[0].count))
    assert.equal(43, tonumber(back[0].list[1].number))
    for _, wrong in ipairs { {}, { 1 }, { 2, 1, 2, 1 }, { 3, 0 }, { 2 ^ 53, 1 }, { -1, 5 }, { 1, 'x' } } do
      if #wrong > 0 then assert.not_equal(OK, read(machine.pack(wrong)), #wrong) end
    end
  end)
end)
