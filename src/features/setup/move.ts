// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth move`: gives this server a new IP address, or with `--of` sets the new address of
 * another server. It edits the files, restarts the server, and waits until its cluster and
 * followers are connected again. The server's part is in src/cluster/raft/moves.ts.
 */
import { listText } from "../../base/common/list-text.ts";
import { askCluster } from "../../cluster/client.ts";
import { isIssued } from "../../cluster/identity/files.ts";
import { membersToJson, openRoster } from "../../cluster/identity/roster.ts";
import { isMoving, saveMove } from "../../cluster/raft/moves.ts";
import type { Call } from "../../runtime/terminal/command.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { isLoopback, listenText } from "../../state/config/listen.ts";
import { findOwnAddress } from "../../state/config/node/cluster.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { writeConfig } from "../../state/config/write-text.ts";
import {
  canConnect,
  isOwnAddress,
  normalizeVoterAddress,
  quoteAddress,
  requireFree,
  splitAddress,
} from "./addresses.ts";
import { NodeEditor } from "./node-editor.ts";
import {
  planRenumbering,
  type Renumbering,
  saveRenumbering,
  warnOfMissingAddresses,
} from "./renumber.ts";
import {
  actAsOwner,
  auditCommand,
  findSite,
  type Installation,
  loadText,
  type SetupOptions,
  saveIdentity,
  warn,
} from "./site.ts";
import { controlSocketPath, handOver, isRunning, readFleet, waitFor } from "./start.ts";

type Print = (line: string) => void;

/** How long followers may take to learn the new address, or to turn to another server. Milliseconds. */
const FOLLOWERS_MS = 10_000;
const NAMED_MAX = 10;
const EFFECTIVE_AT_START = "This takes effect when the server starts.";

export async function runMove(call: Call<SetupOptions>, file: string): Promise<number> {
  const site = await findSite(call, file);
  const print: Print = (line) => call.terminal.out(`${printable(line)}\n`);
  const { of: name = site.loaded.node.name } = call.options;

  if (name === site.loaded.node.name) await moveServer(call, site, call.args[0]!, print);
  else await redirectToServer(call, site, name, print);
  return exitCodes.GOOD;
}

/**
 * Moves this server. After the restart it waits for three things in turn, each with its own advice:
 * the cluster, the followers that were sent the new address, and the followers that could not be.
 * `waitFor` returns "" on success, and otherwise what is still missing.
 */
async function moveServer(
  call: Call<SetupOptions>,
  site: Installation,
  newAddress: string,
  print: Print,
): Promise<void> {
  const { name, stateFolder } = site.loaded.node;
  const plan = await planRenumbering(site.text, name, newAddress, call.options.from);
  const { node } = loadText(site.file, plan.text);
  const { cluster } = node;
  const address = listenText(plan.address);
  if (plan.isVoter) await requireUnused(site, plan);
  else if (plan.text === site.text) await requireListening(node, plan);

  const lines = saveRenumbering(site.file, plan);
  for (const line of lines) print(line);
  for (const text of await warnOfMissingAddresses(plan.text, name)) warn(call, text);
  warnOfOwnCertificate(call, node, plan);
  // `saveRenumbering` adds a line to those of the plan only if it has removed the API's
  // certificate.
  const hasNewCertificate = lines.length > plan.lines.length;
  if (plan.text === site.text && !hasNewCertificate && !plan.isVoter)
    return print(
      `Nothing changes: this machine still has all addresses on which ${name} listens. To replace one of them, name it with --from.`,
    );

  auditCommand(call, stateFolder, "moveServer", { server: name, address: newAddress });
  if (!isRunning(site)) return print(EFFECTIVE_AT_START);

  const notified = plan.isVoter ? await notifyFollowers(call, site, address) : [];
  const unnotified = await listUnnotifiedFollowers(site);
  await restart(call, site);

  const obstacle = cluster ? await waitFor(() => findMoveObstacle(site)) : "";
  if (obstacle !== "") throw new Error(describeUnconnectedMove(name, plan, obstacle));

  const lost = await waitFor(() => findUnconnected(site, notified));
  if (lost !== "")
    throw new Error(
      `${name} has moved, but these followers have not reconnected: ${lost}. Open TCP ${address} to them. If that address is wrong, repeat this command with the right one, and run \`azimuth move ADDRESS --of ${name}\` on them`,
    );

  const redirect = `azimuth move ${quoteAddress(address)} --of ${name}`;
  const cutOff = await waitFor(() => findUnconnected(site, unnotified), { waitMs: FOLLOWERS_MS });
  if (cutOff !== "")
    throw new Error(
      `${name} has moved, but these followers have not reconnected: ${cutOff}. Run \`${redirect}\` on them`,
    );

  print(`${name} has moved to ${plan.isVoter ? address : plan.address.address}.`);
  // Only a server that accepts connections from others can be known to them by its address.
  if (cluster && ("etcd" in cluster ? cluster.publish : cluster.listen))
    print(`If another server still uses the old address, run this there: ${redirect}`);
}

async function findMoveObstacle(site: Installation): Promise<string> {
  const { name, stateFolder } = site.loaded.node;
  const trouble = await findTrouble(site);
  if (trouble) return trouble;
  return isMoving(stateFolder, name) ? "the cluster has not confirmed the new address" : "";
}

function describeUnconnectedMove(name: string, plan: Renumbering, obstacle: string): string {
  const remedy = plan.isVoter
    ? `Open TCP ${listenText(plan.address)} to the other voters, or repeat this command with another address`
    : "See `azimuth fleet`";
  return `${name} has the new address, but is not connected to its cluster (${obstacle}), and keeps trying. ${remedy}`;
}

/**
 * For a move that replaces no address: throws if the machine has the new address, but the server
 * would not listen on it.
 */
async function requireListening(
  { name, listen, api, cluster }: NodeConfig,
  { address }: Renumbering,
): Promise<void> {
  const clusterListener = cluster && ("etcd" in cluster ? cluster.publish?.listen : cluster.listen);
  const isBound = [...listen, api, clusterListener].some(
    (bound) => bound?.address === address.address,
  );
  const isCoveredByWildcard = listen.some(
    ({ every, family }) => every && family === address.family,
  );
  if (isBound || isCoveredByWildcard || !(await isOwnAddress(address.address))) return;

  throw new Error(
    `${name} would not listen on ${address.address}: name the address to replace with --from`,
  );
}

/** Warns if the API has a certificate from the operator, which this command cannot renew. */
function warnOfOwnCertificate(
  call: Call,
  { api, apiAccess }: NodeConfig,
  { address }: Renumbering,
): void {
  const file = apiAccess?.files?.certificate;
  if (!file || !api || isLoopback(api)) return;
  warn(
    call,
    `the certificate ${file} is not replaced: if clients reach the API by address, it must include ${address.address}`,
  );
}

/**
 * Lists the followers that cannot be notified. Without a roster (the cluster's own list of
 * members), they have this server's address only in their own files.
 */
async function listUnnotifiedFollowers(site: Installation): Promise<string[]> {
  const { cluster, stateFolder } = site.loaded.node;
  // `isIssued`: Azimuth made the certificates itself, and such a cluster has a roster.
  if (!cluster || ("files" in cluster && isIssued(stateFolder, cluster.files))) return [];

  const fleet = await readFleet(site);
  // `subscribers` are the followers that are connected to this server.
  return typeof fleet === "string" ? [] : (fleet.subscribers ?? []).map(({ name }) => name);
}

async function requireUnused(site: Installation, { address }: Renumbering): Promise<void> {
  const { node } = site.loaded;
  const fleet = await readFleet(site);
  const members = typeof fleet === "string" ? [] : fleet.members;
  const holder = members.find((member) => member.address === listenText(address));
  if (holder && holder.name !== node.name)
    throw new Error(
      `the server ${holder.name} already has the address ${holder.address}: choose another`,
    );

  // The running server may itself be the one that uses the port. A `holder` can only be this server
  // here.
  if (isRunning(site) && (holder || findOwnAddress(node)?.port === address.port)) return;
  const host = (await isOwnAddress(address.address)) ? address.address : "0.0.0.0";
  await requireFree("`azimuth move`", host, address.port);
}

/**
 * If this is the only voter, sends the new address to its followers before the restart, because no
 * other voter could do so afterwards. Returns their names.
 */
async function notifyFollowers(
  { terminal }: Call,
  site: Installation,
  address: string,
): Promise<string[]> {
  const { name, stateFolder, cluster } = site.loaded.node;
  const fleetBefore = await readFleet(site);
  if (
    typeof fleetBefore === "string" ||
    fleetBefore.members.length > 1 ||
    !fleetBefore.subscribers?.length
  )
    return [];
  // The address travels in the roster, which only a cluster with certificates from Azimuth has.
  if (!cluster || "etcd" in cluster || !isIssued(stateFolder, cluster.files)) return [];

  await askCluster(controlSocketPath(site), {
    kind: "server",
    name,
    address,
    removed: false,
    author: terminal.user(),
  });

  // Waits until every follower has the change. After the timeout the move goes on anyway.
  await waitFor(
    async () => {
      if (openRoster(stateFolder).members.get(name)?.address !== address) return "it is not listed";
      const fleet = await readFleet(site);
      if (typeof fleet === "string") return fleet;

      const version = fleet.members[0]?.store?.version ?? 0;
      const isBehind = fleet.subscribers?.some(({ store }) => (store?.version ?? 0) < version);
      return isBehind ? "a follower lacks it" : "";
    },
    { waitMs: FOLLOWERS_MS },
  );
  return fleetBefore.subscribers.map((follower) => follower.name);
}

async function findUnconnected(site: Installation, followers: readonly string[]): Promise<string> {
  const fleet = await readFleet(site);
  const connected = new Set(
    typeof fleet === "string" ? [] : fleet.subscribers?.map(({ name }) => name),
  );
  return listText(
    followers.filter((name) => !connected.has(name)),
    NAMED_MAX,
  );
}

/**
 * `--of`: saves the new address of another server in this server's files, for when the cluster
 * cannot deliver it.
 */
async function redirectToServer(
  call: Call<SetupOptions>,
  site: Installation,
  name: string,
  print: Print,
): Promise<void> {
  const { cluster, stateFolder, name: ownName } = site.loaded.node;
  if (call.options.from !== undefined)
    throw new Error("--from is for this server's own address: omit it with --of");
  if (!cluster || "etcd" in cluster)
    throw new Error(`--of cannot be used on ${ownName}, because it has no cluster or uses etcd`);

  const editor = new NodeEditor(site.text);
  const paths = ["servers", "follow", "relays"]
    .map((key) => ["cluster", key, name])
    .filter((path) => editor.get(path) !== undefined);
  const roster = isIssued(stateFolder, cluster.files) ? openRoster(stateFolder) : undefined;
  const member = roster?.members.get(name);
  const fleet = await readFleet(site);
  const listed =
    typeof fleet === "string" ? undefined : fleet.members.find((voter) => voter.name === name);
  const formerAddress =
    listed?.address || member?.address || paths.flatMap((path) => editor.list(path))[0];
  if (!formerAddress)
    throw new Error(`${ownName} knows no voter or relay ${name}: see \`azimuth fleet\``);

  const address = normalizeVoterAddress(call.args[0]!, splitAddress(formerAddress).port);
  const { host, port } = splitAddress(address);
  if (isRunning(site) && !(await canConnect({ address: host, port })))
    throw new Error(
      `${name} does not answer at ${address}: run \`azimuth move\` there first, and open that TCP port`,
    );

  for (const path of paths) editor.set(path, address);
  loadText(site.file, editor.text());
  if (editor.lines.length > 0) writeConfig(site.file, Buffer.from(editor.text()), true);
  // A voter (it has `servers`) saves the move for Raft. A follower corrects its copy of the roster.
  if ("servers" in cluster) actAsOwner(stateFolder, () => saveMove(stateFolder, name, address));
  else if (roster && member?.role === "voter") {
    // The entry keeps its generation (its version number), so the next entry from the cluster
    // replaces it.
    const members = new Map(roster.members).set(name, { ...member, address });
    saveIdentity(site, { members: membersToJson(members.values()) });
  }

  auditCommand(call, stateFolder, "moveServer", { server: name, address });
  for (const line of editor.lines) print(line);
  if (!isRunning(site)) return print(EFFECTIVE_AT_START);

  await restart(call, site);
  const obstacle = await waitFor(() => findTrouble(site));
  if (obstacle !== "")
    throw new Error(`${ownName} now uses ${address} for ${name}, but ${obstacle}`);
  print(`${ownName} now uses ${address} for ${name}, and is connected to its cluster.`);
}

async function restart(call: Call, site: Installation): Promise<void> {
  await handOver(call, site).catch((error: Error) => {
    throw new Error(`the address is saved, but not in use (${error.message}): restart the server`);
  });
}

async function findTrouble(site: Installation): Promise<string> {
  const fleet = await readFleet(site);
  if (typeof fleet === "string") return fleet;
  return (
    fleet.trouble ||
    (fleet.following?.server === null ? "it is not connected to any voter or relay" : "")
  );
}
