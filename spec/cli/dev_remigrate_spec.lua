-- What becomes of dev's backup when the outcome of a deploy is unknown. The cluster is a fake, because a real timeout takes 10 seconds.
describe("dev's pending backup", function()
  local node, project, removed, remigrate, finish

  local function start()
    local deploy = {
      list = function() return node.is_up and {} end,
      look = function() return node.is_up and { shape = { version = node.version } } end,
    }
    local fakes = { ['internal.deploy'] = deploy, ['internal.shell'] = { quote = tostring } }
    local env = setmetatable({ require = function(name) return fakes[name] end }, { __index = _G })
    local client = { status = function() return { service = { migration = node.migration } } end }
    local cluster = { back = { client = function() return client end } }
    remigrate = assert(loadfile('lua/cli/dev_remigrate.lua', 't', env))().new(cluster, project, { 'shop' }, { say = function() end })
    function remigrate.back_up() return true end
  end

  before_each(function()
    node = { is_up = false, version = 2 }
    removed = {}
    project = { dir = '/nonexistent', state = { backups = { { mount = 'shop', file = 'previous' } } }, save = function() end }
    function project.remove(_, file) table.insert(removed, file) end
    start()
    finish = remigrate:prepare({ shape = { version = 1 } }, { mount = 'shop', shape = { version = 2 } })
  end)

  it('is deleted after a definite refusal', function()
    finish { definite = true }
    assert.same({ 'before-1.snapshot' }, removed)
  end)

  for name, look in pairs { poll = function() remigrate:poll() end, start = start } do
    for version, obsolete in ipairs { 'before-1.snapshot', 'previous' } do
      it(('is kept until a %s finds that the deploy has ended with version %d'):format(name, version), function()
        finish { definite = false }
        look()
        node = { is_up = true, version = 2, migration = {} }
        look()
        assert.same({}, removed)
        node = { is_up = true, version = version }
        look()
        assert.same({ obsolete }, removed)
      end)
    end
  end
end)
