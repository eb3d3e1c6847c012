-- replica_owners_spec.lua: only the folder that owns a part of struct replica writes it. See src/base/owned_by.h.

local function output_of(command)
  local pipe = assert(io.popen(command))
  local text = pipe:read('*a')
  pipe:close()
  return text
end

local folders = { 'top' }
for folder in output_of('dirname src/replica/*/*.c | uniq | grep -v /old'):gmatch('([%w_]+)\n') do folders[#folders + 1] = folder end

-- Returns the compiler's command for code of `owner`, in which the parts of all other folders are const.
local function compiler(owner)
  local words = { [[$CC -fsyntax-only -std=c23 -D_GNU_SOURCE -DTIDELOCK_VERSION='""' -Isrc -Werror '-DOWNED_BY(folder)=OWNER_##folder']] }
  for _, folder in ipairs(folders) do words[#words + 1] = ('-DOWNER_%s=%s'):format(folder, folder == owner and '' or 'const') end
  return table.concat(words, ' ')
end

describe('a part of the replica', function()
  it('has an owner', function()
    local header, found = output_of('cat src/replica/replica_private.h'):gsub('/%*.-%*/', ''), {}
    for _, name in ipairs { 'replica', 'peer' } do
      found[name] = {}
      for member in header:match('\nstruct ' .. name .. ' {(.-)\n};'):gmatch('[^;]+;') do
        if not member:find('OWNED_BY', 1, true) then table.insert(found[name], (member:gsub('%b[]', ''):match('([%w_]+);'))) end
      end
    end
    assert.same({ replica = { 'peers' }, peer = {} }, found) -- the peers are marked field by field
  end)

  it('is written by its owner alone', function()
    for _, folder in ipairs(folders) do
      local files = folder == 'top' and 'src/replica/*.c' or 'src/replica/' .. folder .. '/*.c'
      if folder == 'state' then files = files .. ' src/replica/old/*.c' end
      assert.same('', output_of(compiler(folder) .. ' ' .. files .. ' 2>&1'), folder)
    end
  end)

  it('cannot be written by another folder, directly or through a pointer', function()
    local function compile(folder, statement)
      local source = '#include "replica/replica_private.h"\nvoid f(struct replica *replica) { ' .. statement .. ' }'
      return output_of(("echo '%s' | %s -xc - 2>&1"):format(source, compiler(folder)))
    end
    for _, statement in ipairs { 'replica->gate.shut = true;', 'replica->peers.list[0].clock.offset++;', 'replica->answers.list[0].to = 0;',
      'buffer_clear(&replica->answers.list[0].value);' } do
      assert.same('', compile('shared', statement))
      assert.matches('error', compile('log', statement))
    end
  end)
end)
