/** What `ota-node help` prints: what there is. How it is called stands on the page of each. */
export const usage = `Usage: ota-node COMMAND [FLAG]...

Runs the newest release of an app, keeps it new, and takes back what fails.

Begin
  join JOIN|INVITE         make this home a member of a network
  run                      run the app, and keep it new
  seed                     carry statements and bytes for others, run no app
  install, uninstall       the systemd unit of this home
  doctor                   what this machine can and cannot do

Look
  status                   what runs and what comes next
  why [RELEASE]            why it is, or is not, installed here
  check                    ask the peers now
  history                  what this node did
  logs [-f]                the app's output
  versions                 what the fleet runs
  metrics                  the state as Prometheus text

Say no, and yes
  hold, unhold             take no new release for a while
  pin, unpin RELEASE       take no other release than this one
  skip, unskip RELEASE     pass one over
  apply [RELEASE]          say yes to a release; --now: out of its turn
  vote RELEASE yes|no      where a release asks for votes
  rollback                 go back to the version before
  keep                     stay on what runs, where an upgrade is stuck
  quarantine ls | clear    what is kept from starting here
  gc                       remove the version before
  quit                     end app and node; --keep-app: the node alone

Also
  config show | check      every setting, and who set it; what is wrong with it
  label NAME=VALUE         labels of this node
  verify FILE|DIR          judge statements, invites or installed files offline
  trust                    what this node believes, as JSON
  import, export           releases as one file, for whom nobody reaches
  version

One home holds one app: --home DIR, or $XDG_STATE_HOME/upswell/node. Every command takes --json.
What else it takes, with an example: ota-node help COMMAND

Example:
    $ ota-node run --invite demo.invite --listen http=tcp:127.0.0.1:8080
`
