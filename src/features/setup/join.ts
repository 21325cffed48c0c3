// SPDX-License-Identifier: Apache-2.0
/** `azimuth join`. The key is kept from the first attempt, so the cluster knows a repeated one for the same server. */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer, isIP } from "node:net";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { askVoter, NO_VOTER, Refused, type Voter } from "../../cluster/identity/caller.ts";
import { makeKey, publicKeyOf } from "../../cluster/identity/certificates.ts";
import { identityPath, readIdentity } from "../../cluster/identity/files.ts";
import { membersText, votersIn } from "../../cluster/identity/roster.ts";
import {
  clusterIdOf,
  invitationId,
  type JoinToken,
  parseToken,
  proofOf,
  SERVER_NAME,
  secretHash,
  signJoin,
} from "../../cluster/identity/token.ts";
import type { Call } from "../../runtime/terminal/command.ts";
import { request } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { listenText } from "../../state/config/listen.ts";
import { findOwnAddress } from "../../state/config/node/cluster.ts";
import { conditionOf, progressOf } from "../../state/revision/progress.ts";
import type { Member, Role } from "../../state/store/member-rows.ts";
import {
  canConnect,
  isOwnAddress,
  quoteAddress,
  requireFree,
  splitAddress,
  voterAddress,
} from "./addresses.ts";
import { concludeSetup, summary } from "./init.ts";
import { requireIssued, requireNoCluster } from "./invite.ts";
import {
  findSite,
  type Installation,
  refuseOptions,
  type SetupOptions,
  saveIdentity,
  warn,
  withCluster,
  withPublicNames,
} from "./site.ts";
import {
  announceDelay,
  bringUp,
  isRunning,
  logOf,
  prepare,
  readFleet,
  socketOf,
  waitFor,
} from "./start.ts";
import { withXdp } from "./xdp/command.ts";

export async function runJoin(call: Call<SetupOptions>): Promise<number> {
  const { terminal, options } = call;
  const [place, text] = call.args as [string, string];
  const token = parseToken(text === "-" ? readFileSync(0, "utf8") : text);
  if (token === null)
    throw new Error(
      "the join token is incomplete or mistyped: `azimuth invite` on a voter prints one",
    );
  let found = await withPublicNames(call, await findSite(call), token.role === "voter");
  const name = options.name ?? found.loaded.node.name;
  refuseSite(found, token, name, options);
  refuseOptions(call, found);
  if (options.xdp) found = await withXdp(call, found);
  const { ownHost, ...voter } = await findCluster(place, token);
  await prepare(call, found);
  const { stateFolder, cluster } = found.loaded.node;
  if (!existsSync(identityPath(stateFolder, "key"))) saveIdentity(found, { key: makeKey() });
  const privateKey = readIdentity(stateFolder, "key");
  const key = publicKeyOf(privateKey);
  const address =
    token.role === "voter" ? voterAddress(options.address ?? addressIn(found) ?? ownHost) : "";
  const close = address === "" || (cluster && isRunning(found)) ? null : await listenAt(address);
  const { value: welcome } = await askVoter(voter, {
    kind: "join",
    name,
    key,
    address,
    secret: token.secret,
    signature: signJoin(token.secret, privateKey),
    hasLog: existsSync(join(stateFolder, "cluster/log")),
  })
    .catch((error) => refuseCall(place, error))
    .finally(close);
  const { members, ...texts } = welcome;
  const own = members.find((one) => one.name === name)!;
  await requireVoter(call, found, voter, members);
  if (options.address !== undefined && own.address !== address)
    warn(call, `${name} keeps its address ${own.address}: \`azimuth move\` changes it`);

  const site = await withCluster(found, own, members);
  const { certificate, caKey, signingSecret } = texts;
  saveIdentity(site, {
    certificate,
    caKey,
    signingSecret,
    ca: voter.ca,
    members: membersText(members),
  });
  // A server that has served before is ready with what it had then.
  const version = found.isNew ? 0 : welcome.storeVersion;
  await bringUp(call, site);
  if (site.start !== "no" && terminal.errIsTerminal)
    terminal.err("Waiting until it is up to date…\n");
  const goesOn = async (): Promise<boolean> => announceDelay(call, await isCatchingUp(site));
  const lack =
    site.start === "no"
      ? ""
      : await waitFor(() => lackOf(call, site, token.role, version), { goesOn });
  if (lack !== "")
    throw new Error(
      `${name} has joined, but ${lack}. It keeps trying to catch up: see \`azimuth fleet\` and ${logOf(site)}`,
    );
  const state =
    site.start === "no"
      ? `joins as a ${token.role} when it starts`
      : `has joined as a ${token.role}, and is up to date`;
  terminal.out(`${printable(`${name} ${state}.`)}\n${await summary(call, site)}`);
  return concludeSetup(call, site);
}

/** The address on the command line serves only to join. Behind NAT a voter may advertise another, private one. */
async function requireVoter(
  call: Call,
  site: Installation,
  asked: Required<Voter>,
  members: readonly Member[],
): Promise<void> {
  const place = listenText({ address: asked.host, port: asked.port });
  const voter = members.find(({ key }) => key === asked.key);
  if (voter === undefined || voter.address === place) return;
  const reached = await Promise.all(votersIn(members).map(({ address }) => canConnect(address)));
  if (reached.includes(true)) return;

  const remedy = `azimuth move ${isIP(asked.host) ? quoteAddress(place) : "ADDRESS"}`;
  const text = `${voter.name} advertises ${voter.address}, which this machine cannot reach: run \`${remedy}\` on ${voter.name}, and repeat this command`;
  // It may be started elsewhere, or follow a relay.
  if (site.start === "no" || site.loaded.node.cluster) warn(call, text);
  else throw new Error(text);
}

async function isCatchingUp(site: Installation): Promise<boolean> {
  const fleet = await readFleet(site);
  return typeof fleet !== "string" && conditionOf(fleet) !== "unsound";
}

function addressIn({ loaded: { node } }: Installation): string | undefined {
  const own = findOwnAddress(node);
  return own && listenText(own);
}

function refuseSite(
  site: Installation,
  token: JoinToken,
  name: string,
  options: SetupOptions,
): void {
  const { file, loaded, isNew } = site;
  const { cluster, stateFolder, signing } = loaded.node;
  const anew = `to start over, stop it, and move ${file} and ${stateFolder} away`;
  const hasCa = existsSync(identityPath(stateFolder, "ca"));
  const isSame = hasCa && clusterIdOf(readIdentity(stateFolder, "ca")) === token.cluster;
  if (!SERVER_NAME.test(name))
    throw new Error(`${name} is not a valid server name: give a host name such as ns1 with --name`);
  requireIssued(site);
  if (cluster && hasCa && !isSame)
    throw new Error(`this server belongs to another cluster; ${anew}`);
  if (!isSame && (hasCa || !cluster)) requireNoCluster(stateFolder);
  if (cluster && "follow" in cluster !== (token.role === "follower"))
    throw new Error(
      `the token is for a ${token.role}, but this server is set up with another role; ${anew}`,
    );
  if (cluster && name !== loaded.node.name)
    throw new Error(`this server is already named ${loaded.node.name}; ${anew}`);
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

/** The secret goes only to a server of the authority that the token names, and only to one that knows the token. */
async function findCluster(
  place: string,
  token: JoinToken,
): Promise<Required<Voter> & { ownHost: string }> {
  const voter = splitAddress(place);
  if (voter.port > 65_535) throw new Error(`${place} is not an address with a port`);
  const { value, ownHost } = await askVoter(voter, { kind: "authority" }).catch((error) =>
    refuseCall(place, error),
  );
  // Only the first certificate of the text is checked, so only that is trusted.
  const ca = new X509Certificate(value).toString();
  if (clusterIdOf(ca) !== token.cluster)
    throw new Error(
      `the token is not for the cluster at ${place}: check the address, or run \`azimuth invite\` there`,
    );
  const rowKey = secretHash(token.secret);
  const question = { kind: "proof", invitation: invitationId(rowKey) } as const;
  const { value: proof, key } = await askVoter({ ...voter, ca }, question).catch((error) =>
    refuseCall(place, error),
  );
  if (proof !== proofOf(rowKey, key))
    throw new Error(`${NO_VOTER}: use the address of another voter`);
  return { ...voter, ca, key, ownHost };
}

function refuseCall(place: string, error: unknown): never {
  if (error instanceof Refused) throw error;
  const reason = (error as NodeJS.ErrnoException).code ?? reasonOf(error);
  if (reason === "CERT_NOT_YET_VALID" || reason === "CERT_HAS_EXPIRED")
    throw new Error(
      `the certificate of ${place} is not valid now: check the clocks of both machines`,
    );
  throw new Error(
    `no voter answers at ${place} (${reason}): check the address and the port, usually 5301, and that it is open`,
  );
}

/** For the voter, which tries the address. Gives what closes it. */
async function listenAt(address: string): Promise<() => Promise<unknown>> {
  const { host: wanted, port } = splitAddress(address);
  const host = (await isOwnAddress(wanted)) ? wanted : wanted.includes(":") ? "::" : "0.0.0.0";
  await requireFree("--address", host, port);
  const server = createServer((socket) => socket.destroy());
  await once(server.listen({ host, port }), "listening");
  return () => once(server.close(), "close");
}

/** "" when it serves what the cluster has. `version`: the least of the store. */
async function lackOf(
  call: Call,
  site: Installation,
  role: Role,
  version: number,
): Promise<string> {
  const socketPath = socketOf(site);
  const fleet = await readFleet(site);
  if (typeof fleet === "string") return fleet;
  const { name, members, revision, trouble, following } = fleet;
  if (trouble !== "") return trouble;
  const own = members.find((one) => one.name === name);
  if (role === "voter" && own?.role !== "leader" && own?.role !== "follower")
    return "it is not a voting member yet";
  const serves = own ? progressOf(own, revision) === "serves" : following?.inForce === revision;
  if (revision === 0 || !serves)
    return [`it does not serve revision ${revision}`, ...((own ?? following)?.reasons ?? [])].join(
      ": ",
    );
  if (((own ?? following)?.report?.digest?.storeVersion ?? 0) < version)
    return "it does not serve the latest changes";
  const status = await request({ ...call, socketPath }, "/api/v1/status");
  const { status: read } = await call.actions.readers();
  const ready = status.kind === "document" ? read(status.document)?.ready : undefined;
  return ready?.ok ? "" : `it is not ready: ${ready?.reasons.join("; ") ?? "it does not answer"}`;
}
