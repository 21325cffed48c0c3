// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth join`: gets a certificate from a voter with a join token, writes the configuration,
 * starts the server, and waits until it has caught up. The key of the first attempt is kept, so the
 * cluster recognises a repeated attempt as the same server.
 */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer, isIP } from "node:net";
import { join } from "node:path";
import { apiCall } from "../../base/common/api.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { requireText } from "../../base/common/text.ts";
import { askVoter, NO_VOTER, Refused, type Voter } from "../../cluster/identity/caller.ts";
import { derivePublicKey, makeKey } from "../../cluster/identity/certificates.ts";
import { identityPath, readIdentity } from "../../cluster/identity/files.ts";
import { listActiveVoters, membersToJson } from "../../cluster/identity/roster.ts";
import {
  computeVoterProof,
  deriveClusterId,
  invitationId,
  type JoinToken,
  parseToken,
  SERVER_NAME,
  secretHash,
  signJoin,
} from "../../cluster/identity/token.ts";
import { PROTOCOL } from "../../cluster/protocol.ts";
import type { Call } from "../../runtime/terminal/command.ts";
import { request } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { listenText } from "../../state/config/listen.ts";
import { findOwnAddress } from "../../state/config/node/cluster.ts";
import { assessClusterCondition, assessRevisionProgress } from "../../state/revision/progress.ts";
import type { Member, Role } from "../../state/store/member-rows.ts";
import {
  canConnect,
  isOwnAddress,
  normalizeVoterAddress,
  quoteAddress,
  requireFree,
  splitAddress,
} from "./addresses.ts";
import { concludeSetup, formatSetupSummary } from "./init.ts";
import { requireJoinTokenSupport, requireNoCluster } from "./invite.ts";
import {
  findSite,
  type Installation,
  refuseConflictingOptions,
  type SetupOptions,
  saveIdentity,
  warn,
  withCluster,
  withPublicNames,
} from "./site.ts";
import {
  announceDelay,
  bringUpServer,
  controlSocketPath,
  isRunning,
  prepareInstallation,
  readFleet,
  serverLogLocation,
  waitFor,
} from "./start.ts";
import { withXdp } from "./xdp/command.ts";

export async function runJoin(call: Call<SetupOptions>): Promise<number> {
  const { terminal, options } = call;
  const [voterLocation, tokenText] = call.args as [string, string];
  const token = parseToken(
    tokenText === "-" ? requireText("the token", readFileSync(0)) : tokenText,
  );
  if (token === null)
    throw new Error(
      "the join token is incomplete or mistyped: `azimuth invite` on a voter prints one",
    );

  // The installation on this machine before it joins. `site`, below, is the one with the cluster.
  let original = await withPublicNames(call, await findSite(call), token.role === "voter");
  const name = options.name ?? original.loaded.node.name;
  requireJoinableSite(original, token, name, options);
  refuseConflictingOptions(call, original);
  if (options.xdp) original = await withXdp(call, original);

  // `ownHost` is this machine's address on the connection to the voter.
  const { ownHost, ...voter } = await verifyVoter(voterLocation, token);
  await prepareInstallation(call, original);

  const { stateFolder, cluster } = original.loaded.node;
  if (!existsSync(identityPath(stateFolder, "key"))) saveIdentity(original, { key: makeKey() });
  const privateKey = readIdentity(stateFolder, "key");
  const key = derivePublicKey(privateKey);

  // The address at which the others will connect. A follower needs none, and sends "".
  const address =
    token.role === "voter"
      ? normalizeVoterAddress(options.address ?? findConfiguredAddress(original) ?? ownHost)
      : "";
  // The voter tests the address of a new voter by connecting to it. So a temporary listener is
  // opened, unless this server runs in the cluster already, and listens itself.
  const closeListener =
    address === "" || (cluster && isRunning(original)) ? null : await listenAt(address);
  const { value: welcome } = await askVoter(voter, {
    kind: "join",
    name,
    key,
    address,
    secret: token.secret,
    signature: signJoin(token.secret, privateKey),
    /** Whether this server has a Raft log from an earlier membership. */
    hasLog: existsSync(join(stateFolder, "cluster/log")),
  })
    .catch((error) => throwConnectionError(voterLocation, error))
    .finally(closeListener);

  const { members, ...credentials } = welcome;
  const member = members.find((candidate) => candidate.name === name)!;
  await requireReachableVoter(call, original, voter, members);
  if (options.address !== undefined && member.address !== address)
    warn(call, `${name} keeps its address ${member.address}: \`azimuth move\` changes it`);

  const site = await withCluster(original, member, members);
  const { certificate, caKey, signingSecret } = credentials;
  saveIdentity(site, {
    certificate,
    caKey,
    signingSecret,
    ca: voter.ca,
    members: membersToJson(members),
  });

  // A server that has served before is ready with its old data, so it must also reach the cluster's
  // store version.
  const storeVersionMin = original.isNew ? 0 : welcome.storeVersion;
  await bringUpServer(call, site);
  if (site.start !== "no" && terminal.errIsTerminal)
    terminal.err("Waiting until it is up to date…\n");

  // Extends the wait, with a notice, as long as the server is only slow.
  const goesOn = async (): Promise<boolean> => announceDelay(call, await isCatchingUp(site));
  // Why the server has not caught up in time; "" if it has, or was not started.
  const obstacle =
    site.start === "no"
      ? ""
      : await waitFor(() => explainNotCaughtUp(call, site, token.role, storeVersionMin), {
          goesOn,
        });
  if (obstacle !== "")
    throw new Error(
      `${name} has joined, but ${obstacle}. It keeps trying to catch up: see \`azimuth fleet\` and ${serverLogLocation(site)}`,
    );

  const state =
    site.start === "no"
      ? `joins as a ${token.role} when it starts`
      : `has joined as a ${token.role}, and is up to date`;
  terminal.out(`${printable(`${name} ${state}.`)}\n${await formatSetupSummary(call, site)}`);
  return concludeSetup(call, site);
}

/**
 * Checks that this machine can reach a voter at its advertised address. The address on the command
 * line is used only to join, and behind NAT a voter may advertise another, private one.
 */
async function requireReachableVoter(
  call: Call,
  site: Installation,
  contacted: Required<Voter>,
  members: readonly Member[],
): Promise<void> {
  const contactedAddress = listenText({ address: contacted.host, port: contacted.port });
  // `contacted.key` is the public key that the voter has shown. If it advertises the address that
  // was just used, there is nothing to check.
  const voter = members.find(({ key }) => key === contacted.key);
  if (voter === undefined || voter.address === contactedAddress) return;

  const reached = await Promise.all(
    listActiveVoters(members).map(({ address }) => canConnect(address)),
  );
  if (reached.includes(true)) return;

  const remedy = `azimuth move ${isIP(contacted.host) ? quoteAddress(contactedAddress) : "ADDRESS"}`;
  const text = `${voter.name} advertises ${voter.address}, which this machine cannot reach: run \`${remedy}\` on ${voter.name}, and repeat this command`;
  // Only a warning, because the server may be started on another machine, or follow a relay.
  if (site.start === "no" || site.loaded.node.cluster) warn(call, text);
  else throw new Error(text);
}

async function isCatchingUp(site: Installation): Promise<boolean> {
  const fleet = await readFleet(site);
  return typeof fleet !== "string" && assessClusterCondition(fleet) !== "unsound";
}

function findConfiguredAddress({ loaded: { node } }: Installation): string | undefined {
  const address = findOwnAddress(node);
  return address && listenText(address);
}

/**
 * Throws if the existing installation conflicts with the token, or would lose something by joining.
 */
function requireJoinableSite(
  site: Installation,
  token: JoinToken,
  name: string,
  options: SetupOptions,
): void {
  const { file, loaded, isNew } = site;
  const { cluster, stateFolder, signing } = loaded.node;
  const startOver = `to start over, stop it, and move ${file} and ${stateFolder} away`;
  const hasCa = existsSync(identityPath(stateFolder, "ca"));
  const isSameCluster = hasCa && deriveClusterId(readIdentity(stateFolder, "ca")) === token.cluster;

  if (!SERVER_NAME.test(name))
    throw new Error(`${name} is not a valid server name: give a host name such as ns1 with --name`);
  requireJoinTokenSupport(site);

  // `cluster` is set if the configuration has one. `hasCa` is true if the state folder has a
  // cluster's identity.
  if (cluster && hasCa && !isSameCluster)
    throw new Error(`this server belongs to another cluster; ${startOver}`);
  // A Raft folder may stay only if it is of the token's cluster, or of a configured cluster without
  // a saved CA.
  if (!isSameCluster && (hasCa || !cluster)) requireNoCluster(stateFolder);
  const isFollower = cluster && "follow" in cluster;
  if (cluster && isFollower !== (token.role === "follower"))
    throw new Error(
      `the token is for a ${token.role}, but this server is set up with another role; ${startOver}`,
    );
  if (cluster && name !== loaded.node.name)
    throw new Error(`this server is already named ${loaded.node.name}; ${startOver}`);

  // The remaining checks are for a single server with a configuration of its own.
  if (cluster || isNew) return;
  if (token.role === "voter" && signing?.secretFile)
    throw new Error(
      `remove node.signing.secretFile from ${file}: a voter gets the secret of its cluster`,
    );
  if (token.role === "voter" && loaded.state.zoneDefaults?.allowQuery !== undefined)
    throw new Error(
      `zones made by API would lose zoneDefaults.allowQuery of ${file}, and could become public: give each zone its own list, and remove the default`,
    );
  if (loaded.state.zones.length > 0 && !options.force)
    throw new Error(
      `${file} has zones, and those that the cluster lacks would no longer be served: add them to the cluster and use --force, or run \`azimuth invite\` here to start a new cluster`,
    );
}

/**
 * Fetches the cluster's CA, and verifies the voter. The token's secret is sent only to a server of
 * the CA that the token names, and only after that server has proved that it knows the token.
 */
async function verifyVoter(
  voterLocation: string,
  token: JoinToken,
): Promise<Required<Voter> & { ownHost: string }> {
  const voter = splitAddress(voterLocation);
  if (voter.port > 65_535) throw new Error(`${voterLocation} is not an address with a port`);

  const { value, ownHost } = await askVoter(voter, { kind: "authority" }).catch((error) =>
    throwConnectionError(voterLocation, error),
  );

  // Only the first certificate of the text is checked, so only that is trusted.
  const ca = new X509Certificate(value).toString();
  if (deriveClusterId(ca) !== token.cluster)
    throw new Error(
      `the token is not for the cluster at ${voterLocation}: check the address, or run \`azimuth invite\` there`,
    );

  // The cluster stores an invitation under the hash of its secret. The voter proves that it has
  // this hash, and the proof covers the voter's own key.
  const rowKey = secretHash(token.secret);
  const question = { kind: "proof", invitation: invitationId(rowKey), protocol: PROTOCOL } as const;
  const { value: answer, key } = await askVoter({ ...voter, ca }, question).catch((error) =>
    throwConnectionError(voterLocation, error),
  );
  if (answer.protocol !== PROTOCOL)
    throw new Error(
      `${voterLocation} runs another version of Azimuth: install the same one on both`,
    );
  if (answer.proof !== computeVoterProof(rowKey, key))
    throw new Error(`${NO_VOTER}: use the address of another voter`);
  return { ...voter, ca, key, ownHost };
}

function throwConnectionError(voterLocation: string, error: unknown): never {
  if (error instanceof Refused) throw error;
  const reason = (error as NodeJS.ErrnoException).code ?? reasonOf(error);
  if (reason === "CERT_NOT_YET_VALID" || reason === "CERT_HAS_EXPIRED")
    throw new Error(
      `the certificate of ${voterLocation} is not valid now: check the clocks of both machines`,
    );
  throw new Error(
    `no voter answers at ${voterLocation} (${reason}): check the address and the port, usually 5301, and that it is open`,
  );
}

/**
 * Listens at the address, so that the voter can test it. Returns a function that closes the
 * listener.
 */
async function listenAt(address: string): Promise<() => Promise<unknown>> {
  const { host: advertisedHost, port } = splitAddress(address);
  // An address in front of NAT cannot be bound, so the wildcard of its family is used.
  const host = (await isOwnAddress(advertisedHost))
    ? advertisedHost
    : advertisedHost.includes(":")
      ? "::"
      : "0.0.0.0";
  await requireFree("--address", host, port);

  const server = createServer((socket) => socket.destroy());
  await once(server.listen({ host, port }), "listening");
  return () => once(server.close(), "close");
}

/** Returns why the server does not serve the cluster's data yet, or "" when it does. */
async function explainNotCaughtUp(
  call: Call,
  site: Installation,
  role: Role,
  storeVersionMin: number,
): Promise<string> {
  const socketPath = controlSocketPath(site);
  const fleet = await readFleet(site);
  if (typeof fleet === "string") return fleet;
  const { name, members, revision, trouble, following } = fleet;
  if (trouble !== "") return trouble;

  // Only a voter is among `members`; a follower server reports in `following`. In `member.role`,
  // "follower" is Raft's word: a voter that is not the leader.
  const member = members.find((candidate) => candidate.name === name);
  if (role === "voter" && member?.role !== "leader" && member?.role !== "follower")
    return "it is not a voting member yet";

  const serves = member
    ? assessRevisionProgress(member, revision) === "serves"
    : following?.inForce === revision;
  // Revision 0 means that the cluster has no configuration yet.
  if (revision === 0 || !serves)
    return [
      `it does not serve revision ${revision}`,
      ...((member ?? following)?.reasons ?? []),
    ].join(": ");
  if (((member ?? following)?.report?.digest?.storeVersion ?? 0) < storeVersionMin)
    return "it does not serve the latest changes";

  const status = await request({ ...call, socketPath }, apiCall("getStatus"));
  const ready = status.kind === "document" ? status.document.ready : undefined;
  return ready?.ok ? "" : `it is not ready: ${ready?.reasons.join("; ") ?? "it does not answer"}`;
}
