"""Builds the website. `make site` runs it, at the top of the source:

    python3 src/package/site/build.py BINARY LAB OUT [RELEASE]

LAB is the folder with the lab's core and lessons. OUT is a folder that does not exist yet.
The site always offers an archive of the source. RELEASE is the archive of the portable release, which `make dist` adds.
The variable SITE_URL may name the address at which the site will be published, for the picture in previews of links.
"""
import json
import re
import shutil
import subprocess
import sys
from html import escape
from pathlib import Path

from commands import CommandPage
from contents import Contents, Page, demo_path, example_path, frame_path, relative
from documents import Document
from download import download_page
from example_pages import example_page
from gallery import gallery_page
from home import home_page
from layout import HOME, LAB, SEARCH, books_of, framed, link
from plain_text import plain_texts
from search_index import search_index

HERE = Path(__file__).parent
WEB = Path('src/web')
LUNR = Path('/usr/share/javascript/lunr/lunr.js')

SEARCH_BODY = '''<h1>Search</h1>
<p id="found" role="status"></p>
<ol id="results"></ol>
<noscript>The search needs JavaScript.</noscript>
<script defer src="lunr.js"></script>
<script defer src="sections.js"></script>
<script defer src="search.js"></script>'''

# A browser loads no modules from a folder, so the lab would stay empty.
LAB_IN_A_FOLDER = '''<script>
if (location.protocol === 'file:') document.getElementById('trouble').textContent =
  'The lab cannot run from a folder. In the top folder of this site, run "python3 -m http.server -b 127.0.0.1", and open its address.'
</script>'''


def write(path: Path, content: str | bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)


def render_documents(out: Path, contents: Contents) -> tuple[list[Page], list[str]]:
    """Renders the README, the manual and every page that they lead to, and copies their images. Also returns the README's blocks."""
    sources = ['README.md'] + [f'lua/help/{topic}.md' for part in contents['parts'] for topic in part['topics']]
    pages, documents = [], []
    for source in sources:  # the list grows meanwhile
        document = Document(source, contents)
        documents.append(document)
        pages.append(document.render())
        sources += [linked for linked in dict.fromkeys(document.linked) if linked not in sources]
        for image in document.images:
            write(out / image, Path(image).read_bytes())
    return pages, documents[0].blocks


def replace_once(html: str, old: str, new: str) -> str:
    assert html.count(old) == 1, f'a page of {WEB} no longer has exactly one {old}'
    return html.replace(old, new)


def run(binary: Path, *arguments: str | Path) -> str:
    command = [str(word) for word in (binary, *arguments)]
    ended = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, encoding='utf-8')
    if ended.returncode != 0:
        raise SystemExit(f'{ended.stdout}{ended.stderr}{" ".join(command)} exited with {ended.returncode}')
    return ended.stdout


def record_demo(out: Path, binary: Path, name: str) -> str:
    """Writes the page that plays a demo, and a frame of the same recording. Returns the demo's title."""
    file = out / demo_path(name)
    file.parent.mkdir(exist_ok=True)
    script = f'examples/demos/{name}.lua'
    run(binary, 'sim', script, '--seed', '1', '--html', file)
    html = replace_once(file.read_text(encoding='utf-8'), '<a href="../">Cluster</a>', '')
    to_script = link('Script', example_path(script), demo_path(name))
    brand = link('tidelock', HOME, demo_path(name), ' class="brand"')
    tabs = f'<nav class="tabs" aria-label="Site"><a href="index.html">Demos</a> {to_script}</nav>'
    write(file, replace_once(html, '<span class="brand">tidelock</span>', brand + tabs))
    frame = json.loads(run(binary, 'run', HERE / 'frame.lua', file))
    write(out / frame_path(name), frame['svg'])
    return str(frame['title'])


def copy_lab(out: Path, built: Path) -> None:
    folder = (out / LAB).parent
    html = (WEB / 'lab.html').read_text(encoding='utf-8')
    files = re.findall(r'(?:href|src)="(\w+\.\w+)"', html)
    for name in files:  # the list grows by what each module imports
        text = (WEB / name).read_text(encoding='utf-8')
        write(folder / name, text)
        files += [imported for imported in re.findall(r" from '\./([^']+)'", text) if imported not in files]
    html = replace_once(html, '<a id="cluster-link" href="../">Cluster</a>', f'<a id="cluster-link" href="{relative(HOME, LAB)}">Home</a>')
    write(out / LAB, replace_once(html, '</body>', LAB_IN_A_FOLDER + '</body>'))
    shutil.copytree(built, folder, dirs_exist_ok=True)


def pack_source(out: Path, version: str) -> Path:
    name = f'tidelock-{version}-source'
    out.mkdir(parents=True, exist_ok=True)
    run(Path('sh'), 'src/package/source.sh', out.resolve(), name, 'spec', '.ci', '.clang-format', '.gitattributes', '.gitignore', '.luarc.json')
    return out / f'{name}.tar.gz'


def build(binary: Path, lab: Path, out: Path, release: Path | None = None) -> None:
    contents: Contents = json.loads(run(binary, 'run', HERE / 'contents.lua'))
    (readme, *pages), readme_blocks = render_documents(out, contents)
    home = home_page(readme_blocks, has_release=bool(release))
    books = books_of(contents, {page.path: page.title for page in pages})
    pages += [CommandPage(name, contents).render() for name in contents['commands']]
    pages.append(download_page(pack_source(out, contents['version']), release))
    examples = [example_page(source, contents) for source in contents['examples']]
    gallery = gallery_page({name: record_demo(out, binary, name) for name in contents['demos']}, contents)
    demos = [Page(demo_path(name), f'Demo: {name}', escape(summary)) for name, summary in contents['demos'].items()]
    write(out / 'sections.js', search_index([readme, *pages, *demos], contents))
    for page in [home, gallery, *pages, *examples, *(book.index() for book in books), Page(SEARCH, 'Search', SEARCH_BODY)]:
        write(out / page.path, framed(page, books, contents['version']))
    for path, text in plain_texts(contents).items():
        write(out / path, text)
    copy_lab(out, lab)
    for file in [*HERE.glob('*.css'), *HERE.glob('*.js'), WEB / 'style.css', WEB / 'icon.svg', LUNR, Path('LICENSE'), *filter(None, [release])]:
        write(out / file.name, file.read_bytes())
    write(out / 'lunr.LICENSE', Path('/usr/share/doc/libjs-lunr/copyright').read_bytes())


if __name__ == '__main__':
    build(*(Path(argument) for argument in sys.argv[1:]))
