-- Answers of the name server that arrive after their dial has given up (src/net/socket/lookup.h).
local compiler = require 'spec.support.compiler'
local core = require 'spec.support.core'
local ffi = core.ffi
local C = core.load('net/socket/lookup.h')
ffi.cdef 'int names_seconds, names_asked, names_held; void names_answer(bool known); void names_free(struct addrinfo *list);'

describe('a late answer of the name server', function()
  local names

  setup(function()
    local path = os.tmpname()
    compiler.library(path, ('-Isrc spec/support/scripted_names.c %s/libcore.so'):format(core.build))
    names = ffi.load(path)
    os.remove(path)
  end)

  local function advance(seconds) names.names_seconds = names.names_seconds + seconds end

  -- Asks like a dial that gives up after its first poll. Returns the status.
  local function dial(host)
    local list, why = ffi.new 'struct addrinfo *[1]', ffi.new 'const char *[1]'
    names.lookup_begin(host, 7301)
    local status = tonumber(names.lookup_find(host, 7301, list, why))
    if status == C.STATUS_OK then names.names_free(list[0]) end
    return status
  end

  it('serves the next dial and no later one, however long the lookup took', function()
    local asked = names.names_asked
    assert.equal(C.STATUS_INCOMPLETE, dial 'moved')
    advance(600)
    assert.equal(C.STATUS_INCOMPLETE, dial 'moved')
    assert.equal(asked + 1, names.names_asked)
    names.names_answer(true)
    advance(10)
    assert.equal(C.STATUS_INCOMPLETE, dial 'another')
    assert.equal(C.STATUS_OK, dial 'moved')
    assert.equal(C.STATUS_INCOMPLETE, dial 'moved')
  end)

  it('fails only one dial if the name was unknown', function()
    dial 'new'
    names.names_answer(false)
    assert.equal(C.STATUS_NOT_FOUND, dial 'new')
    assert.equal(C.STATUS_INCOMPLETE, dial 'new')
  end)

  it('is replaced by a new lookup when it is old', function()
    dial 'old'
    names.names_answer(true)
    advance(60)
    local asked = names.names_asked
    assert.equal(C.STATUS_INCOMPLETE, dial 'old')
    assert.equal(asked + 1, names.names_asked)
  end)

  it('is freed if nobody asks for its name again', function()
    dial 'removed'
    names.names_answer(true)
    assert.equal(1, names.names_held)
    advance(60)
    dial 'remaining'
    assert.equal(0, names.names_held)
  end)
end)
