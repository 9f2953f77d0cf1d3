/** The output of `ota-publish help`. */
export const overview = `Usage: ota-publish COMMAND [FLAG]...

Ships new versions of a program, signed by k of n people, to every machine that runs it.

Begin
  keys new                 your signing key; also keys list, export, import
  init                     begin a network; --solo: alone, at once
  join                     follow a network, or print what others join with
  invite, revoke           grant or revoke node membership
  trust show               who may do what; also trust propose, rotate, revoke

Release
  pack TREE                read a folder as it will be shipped
  propose PACK             make a release of it: a request that others sign
  review REQ               see everything that a signature vouches for
  sign REQ                 sign it, on your own machine
  verify REQ SIG...        see who signed and who is missing
  commit REQ SIG...        publish a request that has its quorum
  seed                     serve releases until nodes have them
  watch                    see how a release spreads

Stop, and go on
  brake RELEASE            stop it for a day, with one key
  pause, resume RELEASE    stop it until a resume
  abort RELEASE            end it permanently and roll nodes back
  widen RELEASE            advance it to a later stage

Also
  rehearse                 run a rollout on a simulated fleet
  attest, endorse RELEASE  vouch for it from outside: a builder, an auditor
  era show                 list fleet-wide switchovers; also era announce,
                           date, cancel
  beacon run               let nodes detect withheld updates
  export                   carry releases as a file, or by a web server
  log, show ID, version    what this home holds

REQ is a request and SIG an answer to it: small files without secrets. Every command takes --json,
--quiet, --verbose, --yes, --dry-run, --timeout and --home DIR. What else it takes, with an example:
ota-publish help COMMAND

Example:
    $ ota-publish rehearse --nodes 5000 --effect crash=5x
`
