// Asks for a token where the node wants one. A cookie keeps it, which the pages below /files/ can use too.
import { make } from './dom.js'

const COOKIE = 'tidelock_token'

export const storedToken = () => document.cookie.match(`(?:^|; )${COOKIE}=([^;]+)`)?.[1]

function remember(token) {
  const secure = location.protocol === 'https:' ? '; Secure' : ''
  document.cookie = `${COOKIE}=${token}; Path=${new URL('.', location).pathname}; SameSite=Strict${secure}`
}

// Shows a form at the top of the page, with the reason why the node refuses.
export function askForToken(refusal) {
  const form = document.getElementById('token')
  if (form) return
  const field = make('input', { id: 'token-field', type: 'password', autocomplete: 'off', required: true, pattern: '[!-:<-~]+' })
  const submit = event => {
    event.preventDefault()
    remember(field.value.trim())
    location.reload()
  }
  document.querySelector('header').after(make('form', { id: 'token', 'aria-label': 'Access', submit },
    make('label', { for: field.id }, 'Token'), field, make('button', {}, 'Enter'), make('small', { role: 'alert' }, refusal.message)))
  field.focus()
}
