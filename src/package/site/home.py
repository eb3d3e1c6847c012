"""Lays out the README as the home page. Every section keeps its anchor."""
import re
from pathlib import Path

from chart import chart
from contents import Page, capitalized, demo_path, frame_path, topic_path
from download import ABOUT_RELEASE
from gallery import card
from layout import DEMOS, DOWNLOAD, HOME, SCREENSHOT, link
from readme import Readme, Section, missing, text_in

CODE, LIST, TABLE = '<div class="code"', '<ul>', '<div class="table'  # how these blocks begin
PICTURES_OF_USES = [frame_path('partition'), SCREENSHOT, frame_path('figure8')]


def band(heading: str, beside: str, body: str) -> str:
    """Returns a section with a narrow column for its heading and introduction, and a wide one for its body."""
    return f'<section class="band"><div>{heading}{beside}</div><div>{body}</div></section>'


def hero(top: Section, service: str) -> tuple[str, str]:
    """Returns the first screen, and the site's description."""
    opening = top.find('a first sentence "tidelock is a **CLAIM**: ..."', r'<p>tidelock is (a <strong>.*?</strong>): (.*)</p>')
    animation = top.find('an animation', r'<p><a [^>]*>(<img [^>]*>)')[1]
    commands = top.find('a block that begins with "make demo  # WHAT IT DOES"', CODE + r'.*?make\W.*?demo.*?# (.*?)(?:</span>)?\n')
    html = f'''<section class="hero">
<h1 id="tidelock">{capitalized(opening[1])}</h1>
<p class="summary">{capitalized(opening[2])}</p>
<p class="actions">{link('Play the demo', demo_path('failover'), HOME, ' class="button primary"')}
{link('Download', DOWNLOAD, HOME, ' class="button"')} {link('Follow the tutorial', topic_path('tutorial'), HOME, ' class="button"')}</p>
<p class="command">In <a href="{DOWNLOAD}#source">the source</a>, <code>make demo</code> {commands[1]}.</p>
<div class="showcase">{service}<figure class="card">
<a href="{demo_path('failover')}">
<picture><source media="(prefers-reduced-motion: reduce)" srcset="{frame_path('failover')}">{animation}</picture></a>
<figcaption>A recording of <code>tidelock demo failover</code>. {link('See all demos', DEMOS, HOME)}</figcaption>
</figure></div>
</section>'''
    return html, text_in(opening[0])


def uses(choice: Section) -> str:
    found = re.findall(r'<li>(<a .*?</a>)\. (.*?)</li>', choice.take('a list of uses', LIST), re.DOTALL)
    if len(found) != len(PICTURES_OF_USES):
        raise missing(f'a list of exactly three uses, each as "[TITLE](PAGE). SENTENCE", under "{choice.title}"')
    cards = [card(picture, f'<h3>{title_link}</h3>', text) for picture, (title_link, text) in zip(PICTURES_OF_USES, found)]
    return f'<section>{choice.heading}<ul class="cards">{"".join(cards)}</ul></section>'


def modules(section: Section) -> str:
    """Folds each module under the link with which its text begins. The first is closed, because the first screen shows it."""
    _, *pieces = re.split(r'(?=<p>A <a )', section.rest())
    if len(pieces) != 3:
        raise missing(f'three paragraphs that begin with "A [MODULE](PAGE)" under "{section.title}"')
    names = [capitalized(re.findall(r'<a .*?>(.*?)</a>', piece)[0]) for piece in pieces]
    return ''.join(f'<details name="module"{" open" if i == 1 else ""}><summary>{names[i]}</summary>{piece}</details>'
                   for i, piece in enumerate(pieces))


def home_page(blocks: list[str], has_release: bool) -> Page:
    readme = Readme(blocks)
    top, lua, choice = readme.take('tidelock'), readme.take('Three Lua modules'), readme.take('When to choose it')
    first_screen, description = hero(top, lua.find('the code of examples/poll.lua', CODE + '.*examples/poll').string)
    html = [first_screen, uses(choice)]

    works = readme.take('How it works')
    works.take('a diagram', CODE)
    drawing = Path(__file__).with_name('commit.svg').read_text(encoding='utf-8')
    html.append(band(works.heading, works.rest(), f'<figure class="drawing card">{drawing}</figure>'))

    optional = lua.take('a paragraph that says which modules "are optional"', '<p>.* are optional')
    html.append(band(lua.heading, optional, modules(lua)))

    speed = readme.take('Speed')
    charts = chart(speed.take('a table of writes', TABLE)) + chart(speed.take('a table of pauses', TABLE))
    html.append(band(speed.heading, speed.rest(), charts))

    features, ready = readme.take('Features and limits'), readme.take('Is it ready for production?')
    grid = features.take('a list of features', LIST).replace('.</strong>', '</strong>')
    html.append(f'<section class="features">{features.heading}{grid}</section>')
    features.find('a list of limits', LIST)
    html.append(band(ready.heading, ready.rest(), f'<div class="limits card">{features.rest()}</div>{choice.rest()}'))

    # The manual's own index replaces the README's table of its pages.
    manual = readme.take('The manual')
    manual.take('a table of pages', TABLE)
    html += [band(section.heading, section.take('a paragraph', '<p>'), section.rest()) for section in readme.sections]
    html.append(band(manual.heading, link('Read the manual', 'manual/index.html', HOME, ' class="button primary"'), manual.rest()))

    body = '\n'.join(html)
    if has_release:
        # The README can only link to the manual's section on the release, but this site has the release itself.
        body = body.replace(f'href="{ABOUT_RELEASE}"', f'href="{DOWNLOAD}"')
    claim = text_in(re.findall('<strong>.*?</strong>', first_screen)[0])
    return Page(HOME, f'tidelock: {claim}', body, description)
