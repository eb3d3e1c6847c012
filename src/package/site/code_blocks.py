"""Formats code. Pygments highlights the blocks, and site.css has the colours of its classes."""
# Pygments has no type hints.
# mypy: disable-error-code="import"
import re
from html import escape

from pygments import highlight
from pygments.formatters import HtmlFormatter
from pygments.lexers import get_lexer_by_name

# Debian 12's Pygments has no lexer for TSX.
LEXERS = {'tsx': 'ts', '': 'text'}
COMMAND = re.compile(r'^\$ ((?:.*\\\n)*.*)', re.MULTILINE)  # after a prompt, with the lines that continue it


def code_block(code: str, language: str) -> str:
    """Returns a block to which copy.js adds a button. Of a session in a terminal, that button copies only the commands."""
    commands = '\n'.join(COMMAND.findall(code)) if language == 'console' else ''
    # The lexer for consoles takes every line without a prompt for output.
    if language == 'console' and not commands:
        language = 'sh'
    lexer = get_lexer_by_name(LEXERS.get(language, language))
    spans = highlight(code, lexer, HtmlFormatter(nowrap=True))
    to_copy = f' data-commands="{escape(commands)}"' if commands else ''
    return f'<div class="code"{to_copy}><pre tabindex="0"><code>{spans}</code></pre></div>\n'


def inline_code(code: str) -> str:
    # A browser would break a line after the dashes of an option.
    html = re.sub(r'(?<!\S)--?\w[\w-]*', r'<span class="option">\g<0></span>', escape(code))
    return f'<code>{html}</code>'
