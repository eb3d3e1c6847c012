"""Makes the manual's files for language models: an index in the llms.txt format, each page as Markdown, and all pages as one text."""
import re
from pathlib import Path

from contents import Contents

LINK = re.compile(r'\]\((?=[\w-]+\.md|#[\w-]+\))([\w-]+\.md)?')


def with_links_from_top(text: str, path: str) -> str:
    """Rewrites the links of the manual's page at `path`, to other pages and to its own sections, for a file at the top of the site."""
    return LINK.sub(lambda link: f'](manual/{link[1]}' if link[1] else f']({path}', text)


def plain_texts(contents: Contents) -> dict[str, str]:
    """Returns the texts by their paths. The pages keep their file names, so that their links to each other work."""
    summary = Path('README.md').read_text(encoding='utf-8').split('\n\n')[1].replace('\n', ' ')
    head = f'# tidelock\n\n> {summary}\n'
    index = [head]
    pages = {}
    for part in contents['parts']:
        index.append(f'\n## {part["title"]}\n\n')
        for topic in part['topics']:
            path = f'manual/{topic}.md'
            pages[path] = Path(f'lua/help/{topic}.md').read_text(encoding='utf-8')
            index.append(f'- [{topic}]({path}): {contents["topics"][topic]}\n')
    index.append('\n## Optional\n\n- [The whole manual](llms-full.txt): all of the pages above, as one text\n')
    whole = head + ''.join(f'\n<!-- {path} -->\n\n{with_links_from_top(text, path)}' for path, text in pages.items())
    return {**pages, 'llms.txt': ''.join(index), 'llms-full.txt': whole}
