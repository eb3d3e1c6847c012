"""Makes each slip with each option of the Python client, for option_slips_spec.lua."""
import tidelock
from tidelock._options import OPTIONS

with tidelock.connect(timeout=60) as db:
    calls = {
        'connect': lambda **options: tidelock.connect(**options).close(),
        'call': lambda **options: db.call('box.echo', 1, **options),
        'watch': lambda **options: db.watch('box', **options).close(),
        'work': lambda **options: db.work('box.brief', print, **options).stop(),
        'while_holding': lambda **options: db.while_holding(bool, acquire=lambda: 1, holder=('box.echo', [1]), **options),
        'TaskError': lambda **options: tidelock.TaskError('NO', **options),
    }
    for name, kinds in OPTIONS.items():
        for option, kind in kinds.items():
            slips = {'absent': {}, 'None': {option: None}, 'false': {option: False}, 'empty': {option: ''}, 'name': {option + 'x': True},
                     'type': {option: 5 if 'str' in kind else '5000'}, **({'unit': {option: 5000}} if 'seconds' in kind else {})}
            for slip, given in slips.items():
                verdict = 'silent'
                try:
                    calls[name](**given)
                except Exception:
                    verdict = 'told'
                print(name, option, kind, slip, verdict, sep='\t')
