-- Backups that released versions wrote (spec/fixtures/make_backups.sh) restore whole: the same rows, and then the node takes writes.
local P = require 'spec.support.processes'
local json = require 'dkjson'
local releases = require 'spec.support.releases'

local NEWEST = require 'spec.support.machine'.C.RUNTIME_NEWEST
local JSONL = 'spec/fixtures/0.1.0/jsonl.lua'

-- What samples.fill writes, in key order. Text is compared because decoding could round a number, or confuse {} with [].
local SAMPLES = {
  { 'binary', '{"$base64":"AAH+/w=="}' },
  { 'empty list', '[]' },
  { 'empty map', '{}' },
  { 'empty text', '""' },
  { 'expiring', 'EXPIRY,EXPIRY' },
  { 'false', 'false' },
  { 'fractions', '[0.1,-2.5,0.3333333333333333]' },
  { 'integers', '[0,-1,127,128,-33,65536,4294967296,9007199254740991,-9007199254740991]' },
  { 'long', '"' .. ('0123456789'):rep(30) .. '"' },
  { 'nested', '{"name":"ann","tags":["a",{"deep":true}]}' },
  { 'text', [["Grüße, 世界\n\t\"quoted\" \\"]] },
}

-- Returns the recorded rows as the lines of JSONL. appended: the texts in samples.numbered, whose keys count from 1.
local function expected_rows(version, appended)
  local rows = {
    '["orders","orders",1,{"count":2,"customer":"ann","item":"pen","paid":false,"price":1.5}]',
    '["orders","orders",2,{"count":1,"customer":"bob","item":"ink","paid":false,"price":4}]',
  }
  if version == '0.1.0' then -- it had no indexes, so its example keeps one in a map
    table.insert(rows, 1, '["orders","by_customer",["ann",1],true]')
    table.insert(rows, 2, '["orders","by_customer",["bob",2],true]')
  end
  for id, text in ipairs(appended) do table.insert(rows, ('["samples","numbered",%d,"%s"]'):format(id, text)) end
  for _, prefix in ipairs { 'after', 'before' } do
    for _, sample in ipairs(SAMPLES) do table.insert(rows, ('["samples","values","%s %s",%s]'):format(prefix, unpack(sample))) end
  end
  table.insert(rows, '["samples","values","replaced","new"]')
  return rows
end

local p

before_each(function()
  p = P.new(1)
  -- The first backup after a restore takes two election timeouts. A short one is safe, because no other node can take the lead.
  p.times = '--heartbeat 20 --election 100'
end)
after_each(function() p:close() end)

-- Returns all rows of the running node, from a new backup: unlike a query, that also shows expiries and unexpected maps.
local function stored_rows(options)
  p:says(('backup %s %s'):format(p:path 'new.backup', options), 0)
  local rows = {}
  for line in p:says('snapshot inspect --raw ' .. p:path 'new.backup', 0):gmatch '[^\n]+' do
    -- An expiry depends on the time of the recording, so the row has it as its value too.
    table.insert(rows, (line:gsub(' expiring",(%d+),%1%]$', ' expiring",EXPIRY,EXPIRY]')))
  end
  return rows
end

for _, version in ipairs(releases.VERSIONS) do describe('a backup of ' .. version, function()
  for _, format in ipairs { 'default', 'jsonl' } do
    it(('in the format %s restores every row, and takes a write under the newest runtime'):format(format), function()
      local backup = ('spec/fixtures/%s/%s.backup'):format(version, format)
      local summary = json.decode(p:says('snapshot inspect --json ' .. backup, 0))
      assert.equal(format == 'jsonl', summary.format.name == 'jsonl')

      p:says(('restore %s --data %s --keep-ids'):format(backup, p:path 'node'), 0)
      p:start(1, 'node', '--cluster ' .. p.line)
      p:ready()
      p:wait('the newest runtime', function() return select(2, p:run 'limits runtime') == NEWEST .. '\n' end)
      assert.equal('[2]\n', p:says('query orders.of bob', 0)) -- reads an index, which is stored outside the format
      p:says('call samples.append restored', 0)

      -- A deployed format must still be in force, so it needs no option.
      assert.same(expected_rows(version, { 'before', 'after', 'restored' }), stored_rows(format == 'jsonl' and '' or '--format ' .. JSONL))
    end)
  end
end) end
