-- Every reader of bytes from outside takes honest inputs, and survives them changed: spec/fuzz has one target for each. `make fuzz` goes on
-- from here for as long as wanted.
local compiler = require 'spec.support.compiler'
local core = require 'spec.support.core'
local seeds = require 'spec.support.seeds'

-- How many inputs: a target reads so many in a second at most, on a slow machine and under a sanitizer.
local INPUTS = { request = 3000, frame = 3000, records = 600, node_files = 1000, snapshot = 300, entries = 300, json = 3000, csv = 1000,
  history = 1500, bundle = 150, text = 20000, http = 3000, characters = 20000, resp = 5000, past = 1500, rows = 10000, websocket = 2000,
  login = 3000, time_zone = 5000, csv_pack = 20000 }

describe('what comes from outside', function()
  local binary = core.build .. '/readers'
  setup(function()
    local asan = core.build:find('asan')
    local command = ('%s -D_GNU_SOURCE -O0 -g1 %s -Isrc -Ispec/fuzz -o %s spec/fuzz/*.c %s/libcore.so '
      .. '-Wl,-rpath,"$PWD/%s" 2>&1; echo "#!$?"'):format(compiler.C23,
      asan and '-fsanitize=address,undefined -fno-sanitize-recover=undefined' or '', binary, core.build, core.build)
    local pipe = assert(io.popen(command))
    local text = pipe:read('*a')
    pipe:close()
    assert(text:find('#!0', 1, true), text)
  end)

  for name, count in pairs(INPUTS) do
    it(('are read whatever they are: %s'):format(name), function()
      local pipe = assert(io.popen(('%s %s 1 %d 2>&1; echo "#!$?"'):format(binary, name, seeds.most(count))))
      local text = pipe:read('*a'):gsub('[^\n]*\r', '')
      pipe:close()
      assert(text:find('#!0', 1, true), 'repeat it with ' .. core.build .. '/' .. text:sub(-2000))
    end)
  end
end)
