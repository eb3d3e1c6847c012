"""Makes the page that offers the source, and the portable release of `make dist`."""
from pathlib import Path

from code_blocks import code_block
from contents import Page
from layout import DOWNLOAD, link

ABOUT_RELEASE = 'manual/installing.html#from-the-portable-release'
POLL_CALLS = 'tidelock call poll.vote tea\ntidelock query poll.result tea'


def offer(archive: Path, *commands: str) -> str:
    megabytes = archive.stat().st_size / 1e6
    script = [f'tar -xzf {archive.name}', f'cd {archive.name.removesuffix(".tar.gz")}', *commands]
    return f'<p>{link(archive.name, archive.name, DOWNLOAD, " download")} ({megabytes:.1f} MB)</p>' + code_block('\n'.join(script), 'sh')


def release_section(release: Path) -> str:
    return f'''<h2 id="release">The portable release</h2>
<p>It runs on <a href="{ABOUT_RELEASE}">Linux with glibc</a>, and needs neither root nor a compiler.</p>
{offer(release, 'export PATH=$PWD/bin:$PATH', 'tidelock demo failover', 'tidelock new --from poll', 'tidelock dev examples/poll.lua')}
<p>Call the poll from a second terminal, with the same PATH:</p>
{code_block(POLL_CALLS, 'sh')}
<p>Then try another <a href="examples/index.html">example</a>.</p>'''


def download_page(source: Path, release: Path | None) -> Page:
    return Page(DOWNLOAD, 'Download', f'''<h1 id="top">Download</h1>
{release_section(release) if release else ''}
<h2 id="source">The source</h2>
<p>It <a href="manual/installing.html#from-source">builds on Debian</a>. As root or with sudo, <code>make</code> installs missing packages.</p>
{offer(source, 'make demo', 'make test')}''')
