-- cli/dev_page.lua: the page of `tidelock dev`: a frame with a node's page (src/web/framed.js), and the live show (src/web/dev.js).
--
-- dev serves both, so the page does not depend on any node. The frame calls the chosen node directly, with the rights of any other client.
local deploy, json, pages = require 'internal.deploy', require 'tidelock.json', require 'tidelock.pages'
local escape, hash, sys = require 'internal.escape', require 'tidelock.hash', require 'tidelock.sys'

local dev_page = {}

--- Names the project after its directory and files. An open page reloads when the id changes, but not when dev resumes with the same data.
---@param cluster table
---@return { id: string, name: string, directory: string }
local function describe_project(cluster)
  local directory = escape.line(sys.cwd() or '')
  local files = {} ---@type string[]
  for i, path in ipairs(cluster.back.machines) do files[i] = escape.line(path:match '[^/]*$') end
  local name = ('%s: %s'):format(directory:match '[^/]*$', table.concat(files, ', '))
  local id = hash.sha256(table.concat({ directory, name, cluster.dir, cluster.to }, '\n'))
  return { id = id, name = name, directory = directory }
end

--- dev's page has one main landmark around both of its parts, so they must not bring their own.
---@param html string
---@return string
local function without_main(html) return (html:gsub('<(/?)main', '<%1div')) end

--- Returns what the audience's server answers in place of its own files, by path.
---@param cluster table
---@param first string [MOUNT=]FILE of the service that the page opens on
---@return table<string, table>
function dev_page.files(cluster, first)
  local show, type, policy = assert(pages.web '/page/show.html')
  local project = describe_project(cluster)
  local built = deploy.build(first, 'machine', true)
  local frame = ('<iframe title="Services and data" src="node" data-nodes="%s" data-project="%s" data-mount="%s"></iframe>')
    :format(cluster.to, project.id, built and built.mount or '')
  local node = without_main(assert(pages.web '/page/index.html'))
    :gsub('</head>', '<link rel="stylesheet" href="page/framed.css"><script type="module" src="page/framed.js"></script>%0')
  show = without_main(show)
    :gsub('<script', '<script type="module" src="page/dev.js"></script>%0', 1) -- first, so that it misses no scene
    :gsub('</head>', '<link rel="stylesheet" href="page/dev.css">%0')
    :gsub('<body>', '%0<main>'):gsub('</body>', frame .. '</main>%0')
  local sockets = cluster.to:gsub('[^,]+', 'ws://%0'):gsub(',', ' ')
  return {
    ['/question.json'] = { status = 200, type = 'application/json', body = '{}' }, -- cli/dev_guard.lua replaces it
    ['/links.json'] = { status = 200, type = 'application/json', body = '[]' },
    ['/project.json'] = { status = 200, type = 'application/json', body = json.encode(project) },
    ['/'] = { status = 200, type = type, policy = policy .. "; frame-src 'self'", body = show },
    ['/node'] = { status = 200, type = type, body = node,
      policy = policy:gsub("frame%-ancestors 'none'", "frame-ancestors 'self'"):gsub("connect%-src 'self'", '%0 ' .. sockets) },
  }
end

---@param items table[]
---@return table answer a JSON array, even if it is empty
local function list_answer(items)
  local texts = {}
  for i, item in ipairs(items) do texts[i] = json.encode(item) end
  return { status = 200, type = 'application/json', body = '[' .. table.concat(texts, ',') .. ']' }
end

--- Lets the forms act as dev's users (src/web/act_as.js). cli/file_server.lua refuses other origins, foreign host names and proxies.
---@param files table<string, table> as dev_page.files has returned them
---@param users cli.dev_user[] with their credentials
function dev_page.add_users(files, users)
  files['/users.json'] = list_answer(users)
end

--- Replaces the login links that the page shows (src/web/dev.js).
---@param files table<string, table> as dev_page.files has returned them
---@param links cli.dev_link[]
function dev_page.set_links(files, links)
  files['/links.json'] = list_answer(links)
end

return dev_page
