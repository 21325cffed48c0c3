// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth invite`: prints a token with which another server joins the cluster. A single server is
 * first turned into a cluster of one.
 */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { collectSharedFiles } from "../../cluster/client.ts";
import {
  derivePublicKey,
  issueServerCertificate,
  makeAuthority,
  makeKey,
} from "../../cluster/identity/certificates.ts";
import { isIssued } from "../../cluster/identity/files.ts";
import type { Invited } from "../../cluster/identity/invitations.ts";
import { membersToJson } from "../../cluster/identity/roster.ts";
import type { Call } from "../../runtime/terminal/command.ts";
import { jsonText } from "../../runtime/terminal/context.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { listenText } from "../../state/config/listen.ts";
import { withRevisionLine } from "../../state/config/revision-line.ts";
import type { Member, Role } from "../../state/store/member-rows.ts";
import { parseDuration } from "../../steering/planning/forced-durations.ts";
import {
  findDefaultAddress,
  isOwnAddress,
  normalizeVoterAddress,
  quoteAddress,
  requireFree,
  splitAddress,
} from "./addresses.ts";
import { askAboutInvitations, formatExpiry, manageInvitations } from "./invitations.ts";
import {
  findSite,
  type Installation,
  listHostNames,
  type SetupOptions,
  saveIdentity,
  warn,
  withCluster,
} from "./site.ts";
import {
  bringUpServer,
  controlSocketPath,
  isRunning,
  prepareInstallation,
  readFleet,
  runVerb,
  waitFor,
} from "./start.ts";

export async function runInvite(call: Call<SetupOptions>, file: string): Promise<number> {
  const { terminal, options, json } = call;
  const role = (call.args[0] ?? "voter") as Role;
  let site = await findSite(call, file);
  // From here on, `cluster` is the state before this command: it stays unset when a cluster is
  // founded below.
  const { cluster, stateFolder } = site.loaded.node;
  if (cluster && "follow" in cluster)
    throw new Error("this server is a follower: run this command on a voter");
  if (cluster) requireJoinTokenSupport(site);

  // In a container the server has another process number, so only its socket shows it.
  if (!existsSync(controlSocketPath(site)) || (!cluster && !isRunning(site))) {
    terminal.err(
      `azimuth: ${printable(`no server is running with the state folder ${stateFolder}: start it first`)}\n`,
    );
    return exitCodes.UNREACHABLE;
  }

  if (options.quiet && json) warn(call, "--quiet has no effect with --json");
  if (options.list || options.revoke !== undefined) {
    await manageInvitations(call, site);
    return exitCodes.GOOD;
  }

  if (!cluster) {
    // Only a check that the files can become the cluster's first revision.
    const shared = collectSharedFiles(file);
    if ("error" in shared) throw new Error(shared.error);
    await prepareInstallation(call, site);
    site = await foundCluster(site, options.address);
  }
  // The second condition covers a command that was interrupted after it created the cluster's
  // identity, but before the server started with it.
  if (!cluster || (isRunning(site) && !existsSync(join(stateFolder, "cluster"))))
    await bringUpServer(call, site);

  const created = await createJoinInvitation(call, site, role, parseDuration(options.expires!)!);
  const address = cluster ? choosePrintedAddress(call, created.address) : created.address;
  const invited = { ...created, address };

  if (!cluster)
    terminal.err(
      "This server is now a cluster of one. From now on, edits of its files take effect only after `azimuth apply`.\n",
    );
  if (json) terminal.out(jsonText({ role, ...invited }));
  else terminal.out(options.quiet ? `${invited.token}\n` : formatInvitation(site, role, invited));
  return exitCodes.GOOD;
}

/**
 * Returns the address for the printed join command. --address changes only that text and does not
 * move the voter, because a move would restart it, and replace the certificate that clients of its
 * API trust.
 */
function choosePrintedAddress(call: Call<SetupOptions>, advertised: string): string {
  const { host, port } = splitAddress(
    call.options.address || advertised,
    splitAddress(advertised).port,
  );
  const address = listenText({ address: host, port });
  if (address !== advertised) {
    const move = `azimuth move ${isIP(host) ? quoteAddress(address) : "ADDRESS"}`;
    warn(
      call,
      `after joining, servers connect to this one at ${advertised}. If they cannot, first run \`${move}\``,
    );
  }
  return address;
}

/**
 * Throws unless join tokens can work. They need certificates that Azimuth issued, and do not work
 * with etcd.
 */
export function requireJoinTokenSupport({ loaded: { node } }: Installation): void {
  if (node.cluster && "etcd" in node.cluster)
    throw new Error(
      "this cluster uses etcd: to add a server, give it the same node.cluster.etcd and start it",
    );
  if (node.cluster && !isIssued(node.stateFolder, node.cluster.files))
    throw new Error(
      "this cluster uses certificates that Azimuth did not issue, so join tokens do not work: add servers with `azimuth fleet add`",
    );
}

/**
 * Makes this server the first voter of a new cluster: creates and saves its CA, key, certificate
 * and signing secret. Returns the installation with the cluster in its configuration.
 */
export async function foundCluster(
  site: Installation,
  requestedAddress: string | undefined,
): Promise<Installation> {
  const { name, stateFolder } = site.loaded.node;
  requireNoCluster(stateFolder);

  const address = normalizeVoterAddress(requestedAddress ?? (await findDefaultAddress()));
  const { host, port } = splitAddress(address);
  // An address in front of NAT cannot be bound, so the port is then tested on all addresses.
  await requireFree("--address", (await isOwnAddress(host)) ? host : "0.0.0.0", port);

  const [authority, key] = [await makeAuthority(), makeKey()];
  // The generation is the version of a member's entry.
  const member: Member = { name, role: "voter", key: derivePublicKey(key), address, generation: 1 };
  const founder = await withCluster(site, member, [member]);
  saveIdentity(site, {
    ...authority,
    key,
    certificate: await issueServerCertificate(authority, member),
    members: membersToJson([member]),
    signingSecret: `${randomBytes(32).toString("base64")}\n`,
  });
  // With this line, `apply` refuses the file once a revision has come from elsewhere.
  return { ...founder, text: withRevisionLine(founder.text, { number: 0 }) };
}

export function requireNoCluster(stateFolder: string): void {
  const folder = join(stateFolder, "cluster");
  if (existsSync(folder))
    throw new Error(`${folder} is left from an earlier cluster: move it away, or use --state`);
}

/**
 * Creates a join token. A joining server needs a revision of the configuration, so a new cluster
 * first gets this server's files as one.
 */
export async function createJoinInvitation(
  call: Call<SetupOptions>,
  site: Installation,
  role: Role,
  lifetimeMs: number,
): Promise<Invited> {
  let revision = 0;
  // Waits until the server answers. Without a revision it must also report no trouble, as one is
  // applied next. `waitFor` returns "" on success, and otherwise the last obstacle.
  const trouble = await waitFor(async () => {
    const fleet = await readFleet(site);
    if (typeof fleet === "string") return fleet;
    ({ revision } = fleet);
    return revision === 0 ? fleet.trouble : "";
  });
  if (trouble !== "") throw new Error(trouble);

  if (revision === 0)
    await runVerb(
      call,
      "apply",
      site.file,
      "--config",
      site.file,
      "--yes",
      "--reason",
      "the files of the first server",
    );

  const isSingleUse = call.options.once === true || call.options.many !== true;
  const question = { kind: "invite", role, lifetimeMs, isSingleUse } as const;
  return (await askAboutInvitations(call, site, question)) as Invited;
}

export function formatInvitation(
  site: Installation,
  role: Role,
  { address, token, expiresMs, isSingleUse }: Invited,
): string {
  const until = formatExpiry(expiresMs);
  const { port } = splitAddress(address);
  const named = listHostNames(site)
    .map((name) => `${name}:${port}`)
    .join(" or ");
  const hint = named === "" ? "" : `\nIn place of the address you can write ${named}.\n`;
  const uses = isSingleUse ? "The token admits one server; `azimuth invite` makes another. " : "";
  return `${uses}To add a ${role}, run this on it before ${until}:\n\n  azimuth join ${quoteAddress(address)} ${token}\n${hint}`;
}
