-- A service whose flow ends with the error of its task.
local mailer = { name = 'mailer', version = 1, tasks = { mail = {} }, flows = {}, commands = {} }

function mailer.flows.welcome(flow) return flow.task 'mail' end
function mailer.commands.greet(ctx) ctx.start('welcome', 'ann') end

return mailer
