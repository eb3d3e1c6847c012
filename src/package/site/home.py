"""Makes the first page from the README. The README begins with commands for a clone, which a visitor of the site does not have."""
import re

from code_blocks import code_block
from contents import Page, demo_path, topic_path
from download import ABOUT_RELEASE
from layout import DOWNLOAD, HOME, link

SERVICE = '''\
-- A complete replicated service
local counter = { name = 'counter', version = 1,
  edition = 2, commands = {}, queries = {} }
counter.vars = { total = 0 }

-- Every node runs each command, in one order.
function counter.commands.add(ctx, n)
  ctx.state.total = ctx.state.total + n
end

function counter.queries.total(ctx)
  return ctx.state.total
end

return counter
'''


def home_page(readme: Page, has_download: bool) -> Page:
    """Keeps the README's title, first paragraph and animation, and replaces the rest of what precedes its first section."""
    parts = re.fullmatch(r'(<h1.*?</p>).*?<p>(<a [^>]*><img [^>]*></a>)</p>\s*(<h2.*)', readme.body, re.DOTALL)
    assert parts, 'README.md no longer has a title, a paragraph and an animation before its first section'
    introduction, animation, sections = parts.groups()
    if has_download:
        get_it = link('Download', DOWNLOAD, HOME)
        # The README can only link to the manual's section on the release, but this site has the release itself.
        sections = sections.replace(f'href="{ABOUT_RELEASE}"', f'href="{DOWNLOAD}"')
    else:
        get_it = link('Install', topic_path('installing'), HOME)
    play = link('Play the demo', demo_path('failover'), HOME)
    learn = link('Follow the tutorial', topic_path('tutorial'), HOME)
    return Page(HOME, readme.title, f'''{introduction}
<p class="actions">{play} {get_it} {learn}</p>
<div class="showcase">{code_block(SERVICE, 'lua')}{animation}</div>
{sections}''')
