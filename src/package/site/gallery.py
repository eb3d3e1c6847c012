"""Makes the page that lists the demos, and the cards that it shares with the home page."""
from html import escape

from contents import Contents, Page, capitalized, demo_path, frame_path, relative
from layout import DEMOS, link


def card(picture: str, title_link: str, text: str) -> str:
    """The picture has no text of its own, because the title and the sentence say what it shows. A click on it follows the link."""
    kind = 'frame' if picture.endswith('.svg') else 'screenshot'
    return f'<li class="card"><div class="{kind}"><img src="{picture}" alt=""></div>{title_link}<p>{text}</p></li>'


def gallery_page(titles: dict[str, str], contents: Contents) -> Page:
    cards = []
    for name in sorted(titles, key=lambda name: (name != 'failover', name)):  # the README's demo comes first
        sentence = escape(capitalized(contents['demos'][name])) + '.'
        cards.append(card(relative(frame_path(name), DEMOS), f'<h2>{link(titles[name], demo_path(name), DEMOS)}</h2>', sentence))
    description = 'Each demo is a Lua script that causes a fault or a change in a cluster, and checks the outcome.'
    return Page(DEMOS, 'Demos', f'''<h1 id="top">Demos</h1>
<p class="summary">{description} These recordings play in your browser, step by step.
{link('Demos and talks', 'manual/demos.html', DEMOS)} explains how to run them on real processes, and how to write your own.</p>
<ul class="cards">{''.join(cards)}</ul>''', description)
