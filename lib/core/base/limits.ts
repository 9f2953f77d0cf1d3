/** Size and rate limits for untrusted input. `npm run docs` lists them with these comments. */
import { KIB, MIB, GIB } from './units.ts'

// Statements

/** A release without signatures. Kept small because every node downloads it. */
export const releaseBytesMax = 8 * KIB
/** A trust document. Fits 64 labelled members in each of 7 roles. */
export const trustBytesMax = 40 * KIB
/** Canonical bytes of any other authority statement. */
export const authorityBytesMax = 12 * KIB
/** An authority statement with signatures. Must fit one 64 KiB AUTH frame. */
export const statementBytesMax = 60 * KIB
/** One signature entry: key, signature and draw proof are 512 bytes. */
export const entryBytesMax = 600
/** Signatures on a trust: two per member of 16 roles and of the previous root. */
export const trustEntriesMax = 2_176
/** Signatures on other statements: two each for 64 role members and 16 draw signers. */
export const statementEntriesMax = 160
/** An evidence statement on the wire. */
export const evidenceBytesMax = 1_024
/** Body of an evidence statement. */
export const evidenceBodyBytesMax = 256
/** All evidence in memory except certificates. Leaves room for the app on a 512 MB host. */
export const evidenceMemoryBytesMax = 32 * MIB
/** Invite and certificate together. */
export const membershipBytesMax = 1_024
/** Statements without a quorum, per signing key, so that drafts cannot fill disks. */
export const pendingPerKeyMax = 16
/** Statements above which obsolete ones are pruned. Refusals and trusts never are. */
export const authoritySetMax = 256
/** Total size of statements above which obsolete ones are pruned. */
export const authoritySetBytesMax = 8 * MIB
/** Newest releases of a channel that are never pruned: live, queued and last completed. */
export const releasesKeptMax = 8
/** Newest releases of a channel that are offered to new nodes. Older ones only if needed. */
export const releasesOfferedMin = 24
/** Channels with a release. `ota-publish retire` ends one. */
export const channelsMax = 8
/**
 * Permanent statements (refusals, floors, resumes, eras) per trust, and revokes per key. Stolen
 * keys can exhaust only the quota of their own trust.
 */
export const permanentStatementsMax = 1_024
/** Conflicting documents stored per trust version. Two already prove a fork. */
export const trustForksMax = 16
/** Steps along the trust chain in one cycle. */
export const trustStepsMax = 256
/** Feeds of a network. */
export const feedsMax = 4
/** One block of a feed. */
export const feedBlockBytesMax = 64 * KIB
/** Useful blocks after which a node stops reading a feed backwards from its end. */
export const feedBlocksRead = 32
/** Blocks of a feed that stay on disk. */
export const feedBlocksKept = 256
/** A feed is ignored after this many blocks without a useful statement. */
export const feedJunkBlocksMax = 4_096
/** A frame of the gossip channel. */
export const frameBytesMax = 64 * KIB
/** Evidence statements in one frame. */
export const frameStatementsMax = 64

// Trees

/** Files, links and empty folders. Fits a large monorepo. */
export const treeEntriesMax = 500_000
export const pathBytesMax = 512 // A path or link target.
export const pathPartBytesMax = 255 // One name in a path.
export const pathDepthMax = 64 // Names in a path.
export const fileBytesMax = GIB // One file.
/** The compressed index of files and chunks, which is the head of a tree core. */
export const headBytesMax = 64 * MIB
export const chunkBytesMax = 256 * KIB // One chunk of a file.
/** The list of files before compression: 500,000 entries with paths of 230 bytes. */
export const manifestBytesMax = 128 * MIB
/** The git bundle of a source release. It is downloaded in full before validation. */
export const bundleBytesMax = 256 * MIB
/** Block size of a git bundle's core. The last block may be shorter. */
export const bundleBlockBytes = 64 * KIB
/** Dependencies in a recipe, if its size allows. Larger sets can be listed by folder. */
export const dependenciesMax = 512

// Peers

export const openCoresMax = 3 // Static cores open at once.
export const fetchPeersMax = 8 // Peers queried for one core.
/** Inbound connections of members, and as many again of peers that prove no membership. */
export const peersInMax = 32
/** Inbound connections of members, including those admitted because they have few other peers. */
export const membersInMax = 256
export const peersPerMemberMax = 4 // Inbound connections of one member.
/** Peers that prove no membership in one public /24 or /48. Members have no such limit. */
export const peersPerSubnetMax = 4
/** Inbound connections that wait to prove a membership, since the other places are taken. */
export const waitingPeersMax = 64
/** Unfinished handshakes on the `--tcp` port. Each may take ten seconds. */
export const tcpHandshakesMax = 128
/** Partly received messages above 64 KiB on that port, from all peers that prove no membership. */
export const tcpIncompleteBytesMax = 32 * MIB
/** Outbound connections. Configured peers are all dialled, even if there are more. */
export const peersOutMax = 16
export const verifyPerSecondMax = 500 // Evidence signature checks per second.
/** Evidence signature checks per second for one connection. A burst may have twice as many. */
export const verifyPerPeerPerSecondMax = 100

// Files

/** One journal line. */
export const journalLineBytesMax = 4 * KIB
/** Size above which the journal is compacted, once no upgrade is in progress. */
export const journalBytesMax = 256 * KIB
/** `ota.json`, the recipe `ota-build.json`, or `params.json` if the app declares parameters. */
export const otaJsonBytesMax = 64 * KIB
/** A plan, configuration, environment file, pack file, `.otaignore` or `.otaexec`. */
export const userFileBytesMax = MIB
/** A request on the control socket. */
export const socketLineBytesMax = 64 * KIB
/** A line on the launcher's socket. Fits the largest environment, however it is escaped. */
export const launcherLineBytesMax = 16 * MIB
/** Free space required beyond twice the size of a release and 1.2 times any state to copy. */
export const diskMarginBytes = 64 * MIB

// A node's variables and commands

export const envFileVariablesMax = 160 // Variables in an environment file, or of a channel.
/** The names and values in one `ota-publish env` command, less 17 bytes for each earlier change. */
export const variableChangeBytesMax = 11 * KIB
/** Variables in a node's environment file and in the setting `app.env` together. */
export const localVariablesMax = 1_024
/** All their names and values. A placeholder counts as 256 bytes, and a single quote as 4. */
export const environmentBytesMax = 1_280 * KIB
export const commandTextMax = 64 * KIB // One value, or one argument of a command.
export const argumentsMax = 256 // Arguments of `app.command`, including the program.
export const commandBytesMax = 128 * KIB // All arguments of a command.

// Bundles and mirrors

/** Statements and evidence in one bundle or mirror. Fits several authority sets. */
export const offlineRecordsMax = 8_192
/** Total size of those statements and that evidence, which validation holds in memory. */
export const offlineRecordsBytesMax = 24 * MIB
/** Cores in one bundle or mirror. Fits ten releases for six platforms with room to spare. */
export const offlineCoresMax = 256
/** A block of any static core: a chunk of a tree, or a piece of a route. */
export const coreBlockBytesMax = 256 * KIB
