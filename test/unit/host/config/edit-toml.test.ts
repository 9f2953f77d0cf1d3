import test from 'brittle'
import { editToml } from '../../../../lib/host/config/edit-toml.ts'

const written = `# our web server
channel = "stable" # for now

[app]
# two ports
listen = [
  "http=tcp:0.0.0.0:80",
  "admin=tcp:127.0.0.1:81"
]
drain = "5s"
`

test('keys are replaced or added, and the other lines stay', (t) => {
  const changes = {
    channel: 'stable',
    name: 'web "1"',
    slot: undefined,
    app: { listen: ['http=tcp:0.0.0.0:8080'], user: 'web' },
    swarm: { port: 49737, host: undefined },
    mirrors: { urls: undefined }
  }
  const edited = editToml(written, changes, 'x.toml')
  t.is(
    edited,
    `# our web server
channel = "stable" # for now
name = "web \\"1\\""

[app]
user = "web"
# two ports
listen = [ "http=tcp:0.0.0.0:8080" ]
drain = "5s"

[swarm]
port = 49737
`
  )
  t.is(editToml(edited, changes, 'x.toml'), edited)
})

test('dotted keys and subtables are understood', (t) => {
  const change = { app: { user: 'b' } }
  t.is(editToml('app.user = "a"\n', change, 'x'), 'app.user = "b"\n')
  t.is(editToml('app.drain = "5s"\n', change, 'x'), 'app.drain = "5s"\napp.user = "b"\n')
  t.is(editToml('[app.env]\nA = "1"\n', change, 'x'), '[app.env]\nA = "1"\n\n[app]\nuser = "b"\n')
})

test('an inline table is refused instead of damaged', async (t) => {
  const text = 'app = { user = "a" }\n'
  await t.exception(
    () => editToml(text, { app: { user: 'b' } }, 'x.toml'),
    /cannot set "user" in x.toml/
  )
})
