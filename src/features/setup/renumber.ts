// SPDX-License-Identifier: Apache-2.0
/**
 * Replaces this server's IP address in its configuration and state files (renumbering), for
 * `azimuth move` and `azimuth restore --address`. `planRenumbering` computes the edits, and
 * `saveRenumbering` writes them.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { textOf } from "../../base/common/text.ts";
import { identityPath } from "../../cluster/identity/files.ts";
import { saveMove } from "../../cluster/raft/moves.ts";
import { API_CERTIFICATE_NAME, coversName } from "../../runtime/net/self-signed.ts";
import {
  isLoopback,
  type ListenAddress,
  listenText,
  parseSingleAddress,
} from "../../state/config/listen.ts";
import { writeConfig } from "../../state/config/write-text.ts";
import { contains, parseAddress, parsePrefix } from "../../steering/geo/prefix.ts";
import {
  findDefaultAddress,
  hasPort,
  isOwnAddress,
  normalizeVoterAddress,
  splitAddress,
} from "./addresses.ts";
import { NodeEditor, type Path } from "./node-editor.ts";
import { actAsOwner, loadText } from "./site.ts";

/**
 * Multicast, broadcast and link-local addresses. Linux lets a socket bind these, so they would pass
 * for addresses of the machine.
 */
const UNREACHABLE = /^((22[4-9]|23\d|255)\.|(ff\w\w|fe80):)/;

/** The key of the further names and addresses in the API's self-signed certificate. */
const API_NAMES = ["apiAccess", "names"];
const CLUSTER_LISTEN = ["cluster", "listen"];
const LISTENERS: readonly Path[] = [
  ["listen"],
  ["api"],
  ["tls", "listen"],
  ["tls", "listenHttps"],
  ["proxy", "listen"],
  ["proxy", "listenTls"],
  ["proxy", "listenHttps"],
  CLUSTER_LISTEN,
];

export interface Renumbering {
  readonly text: string;
  readonly lines: readonly string[];
  /** The new address, with the cluster's port. */
  readonly address: ListenAddress;
  readonly isVoter: boolean;
  /** A former address that the machine does not have. */
  readonly abandoned: string | undefined;
}

/**
 * Computes the new configuration without writing it. `from` is the former address, if the operator
 * has named it. It edits, in this order: the listeners, the names in the API's certificate, a
 * voter's entry in `cluster.servers`, and `cluster.listen`.
 */
export async function planRenumbering(
  text: string,
  name: string,
  newAddress: string,
  from?: string,
): Promise<Renumbering> {
  const editor = new NodeEditor(text);
  const ownEntryPath = ["cluster", "servers", name];
  // `advertised` is where other servers connect to this voter. `bound` is `cluster.listen`, which
  // may differ, or be unset.
  const [advertised] = editor.list(ownEntryPath);
  const [bound] = editor.list(CLUSTER_LISTEN);
  const isVoter = advertised !== undefined;
  const former = advertised ?? bound;
  const { address, formerPort } = parseNewAddress(name, newAddress, former);

  const isOwn = await isOwnAddress(address.address);
  if (!isOwn)
    editor.lines.push(
      `This machine does not have ${address.address}, so it is taken to be a public address in front of NAT.`,
    );

  const formerHost = await findFormerHost(editor, address, former, from);
  const isKept = formerHost !== undefined && from === undefined && (await isOwnAddress(formerHost));
  // Behind NAT the listeners change only if their address is not kept. They then get the address
  // that the machine sends from.
  if (formerHost !== undefined && (isOwn || !isKept)) {
    const host = isOwn ? address.address : await findDefaultAddress();
    for (const path of [...LISTENERS, ["anycast", "sites", name]])
      replaceHost(editor, path, formerHost, host, isKept);
  }

  // `previousHost` is the address by which others knew the server; behind NAT it differs from
  // `formerHost`. If the machine lacks it, it is removed from the names of the API's certificate.
  const previousHost = parseSingleAddress(advertised ?? "")?.address ?? formerHost;
  const isAbandoned =
    previousHost !== undefined &&
    previousHost !== address.address &&
    !(await isOwnAddress(previousHost));
  if (isAbandoned) removeApiName(editor, previousHost);

  if (isVoter) editor.set(ownEntryPath, listenText(address));
  else if (!isOwn && hasPublicCertificate(editor)) editor.add(API_NAMES, [address.address]);

  // A wildcard in `cluster.listen` that served NAT is removed when the voter gets an address of its
  // own. One that the operator has written stays, unless --from is given: followers may call other
  // addresses of the machine.
  const isForNat = bound === `*:${formerPort}` && (isSetUpByCommand(editor) || from !== undefined);
  if (isVoter && isOwn && isAbandoned && isForNat) editor.set(CLUSTER_LISTEN, undefined);

  moveClusterListener(editor, address, { formerPort, isOwn, isVoter });

  return {
    text: editor.text(),
    lines: editor.lines,
    address,
    isVoter,
    abandoned: isAbandoned ? previousHost : undefined,
  };
}

/** Throws if the server cannot use the address. Without a port, it gets that of the `former` one. */
function parseNewAddress(name: string, newAddress: string, former: string | undefined) {
  if (former === undefined && hasPort(newAddress))
    throw new Error(
      `${name} does not listen for other servers of a cluster, so a port has no use: give the address without a port`,
    );

  const formerPort = splitAddress(former ?? "").port;
  const address = parseSingleAddress(normalizeVoterAddress(newAddress, formerPort))!;
  if (UNREACHABLE.test(address.address))
    throw new Error(
      `${newAddress} is a multicast, broadcast or link-local address: choose another`,
    );
  return { address, formerPort };
}

function removeApiName(editor: NodeEditor, host: string): void {
  const names = editor.list(API_NAMES);
  const otherNames = names.filter((name) => name !== host);
  if (names.includes(host)) editor.set(API_NAMES, otherNames);
}

/** Adapts `node.cluster.listen` to the new address. `isOwn` is false for an address in front of NAT. */
function moveClusterListener(
  editor: NodeEditor,
  address: ListenAddress,
  { formerPort, isOwn, isVoter }: { formerPort: number; isOwn: boolean; isVoter: boolean },
): void {
  const [listen] = editor.list(CLUSTER_LISTEN);
  if (listen === undefined) {
    // A voter cannot bind a public address that the machine lacks, so it listens on all addresses.
    if (isVoter && !isOwn) editor.set(CLUSTER_LISTEN, `*:${address.port}`);
    return;
  }

  // A specific listener follows an address of this machine. Otherwise only the port changes.
  if (isOwn && !parseSingleAddress(listen)?.every) editor.set(CLUSTER_LISTEN, listenText(address));
  else if (isOwn || address.port !== formerPort)
    editor.set(CLUSTER_LISTEN, listen.replace(/\d+$/, String(address.port)));
}

/**
 * Whether `azimuth init` or `join` set up the cluster, so that its certificate is in the state
 * folder.
 */
function isSetUpByCommand(editor: NodeEditor): boolean {
  const [state = "state"] = editor.list(["state"]);
  return editor.get(["cluster", "certificate"]) === identityPath(state, "certificate");
}

/** Whether other machines can reach the API, and get the self-signed certificate. */
function hasPublicCertificate(editor: NodeEditor): boolean {
  const api = parseSingleAddress(editor.list(["api"])[0] ?? "");
  return api !== null && !isLoopback(api) && editor.get(["apiAccess", "certificate"]) === undefined;
}

/**
 * Lists the addresses that the server binds, without wildcards, and without anycast addresses,
 * which the machine has only at times.
 */
function listBoundAddresses(editor: NodeEditor, paths = LISTENERS): readonly ListenAddress[] {
  const prefixes = editor
    .list(["anycast", "prefixes"])
    .map(parsePrefix)
    .filter((prefix) => typeof prefix !== "string");
  const isAnycast = ({ family, address }: ListenAddress): boolean =>
    prefixes.some(
      (prefix) => prefix.family === family && contains(prefix, parseAddress(address)!.octets),
    );

  return paths
    .flatMap((path) => editor.list(path))
    .flatMap((text) => parseSingleAddress(text) ?? [])
    .filter((address) => !address.every && !isAnycast(address));
}

async function listMissingHosts(addresses: readonly ListenAddress[]): Promise<string[]> {
  const hosts = [...new Set(addresses.map(({ address }) => address))];
  const areOwn = await Promise.all(hosts.map(isOwnAddress));
  return hosts.filter((_, i) => !areOwn[i]);
}

export async function warnOfMissingAddresses(text: string, name: string): Promise<string[]> {
  const editor = new NodeEditor(text);
  // Without `cluster.listen`, a voter binds the address of its own entry.
  const entry = editor.get(CLUSTER_LISTEN) === undefined ? [["cluster", "servers", name]] : [];
  const missing = await listMissingHosts(listBoundAddresses(editor, [...LISTENERS, ...entry]));
  return missing.map(
    (host) =>
      `this machine does not have ${host}: add that address, or run \`azimuth move ADDRESS\``,
  );
}

/**
 * Chooses the address to replace: the one in `from`, else the server's former cluster address if a
 * listener has it, else the one that the machine no longer has. Returns undefined if there is none.
 */
async function findFormerHost(
  editor: NodeEditor,
  next: ListenAddress,
  former = "",
  from?: string,
): Promise<string | undefined> {
  const bound = listBoundAddresses(editor);
  const clusterAddress = parseSingleAddress(former);
  const isBound = (host: string): boolean => bound.some(({ address }) => address === host);

  if (from !== undefined) {
    const { host } = splitAddress(normalizeVoterAddress(from));
    if (isBound(host) || host === clusterAddress?.address || editor.list(API_NAMES).includes(host))
      return host;
    throw new Error(
      `the configuration does not name ${host} as an address to listen on: omit --from`,
    );
  }

  // A listener on loopback must not become public.
  const isMoved =
    clusterAddress !== null &&
    clusterAddress.address !== next.address &&
    isLoopback(clusterAddress) === isLoopback(next);
  if (isMoved && isBound(clusterAddress.address)) return clusterAddress.address;

  const missing = await listMissingHosts(bound.filter(({ family }) => family === next.family));
  if (missing.length > 1)
    throw new Error(
      `the configuration listens on ${missing.join(" and ")}, which this machine does not have: name the one to replace with --from`,
    );
  return missing[0];
}

/**
 * Replaces `formerHost` by `host` in the addresses at `path`, with the same ports. With `isKept`, a
 * list keeps the old address too: the machine still has it, and resolvers may use it until its
 * records expire. A single value always gets the new one.
 */
function replaceHost(
  editor: NodeEditor,
  path: Path,
  formerHost: string,
  host: string,
  isKept: boolean,
): void {
  const texts = editor.list(path).flatMap((text) => {
    const address = parseSingleAddress(text);
    if (address?.address !== formerHost) return text;
    return [...(isKept ? [text] : []), listenText({ address: host, port: address.port })];
  });
  if (texts.length > 0)
    editor.set(path, Array.isArray(editor.get(path)) ? [...new Set(texts)] : texts.at(-1)!);
}

/**
 * Writes the plan for the next start of the server, and removes an API certificate that no longer
 * fits. Returns a description of each change.
 */
export function saveRenumbering(file: string, plan: Renumbering): readonly string[] {
  const { text, lines, address, isVoter, abandoned } = plan;
  const { name, stateFolder } = loadText(file, text).node;
  if (text !== textOf(readFileSync(file))) writeConfig(file, Buffer.from(text), true);
  if (!existsSync(stateFolder)) return lines;
  if (isVoter) actAsOwner(stateFolder, () => saveMove(stateFolder, name, listenText(address)));

  const certificate = join(stateFolder, API_CERTIFICATE_NAME);
  if (!hasPublicCertificate(new NodeEditor(text)) || !existsSync(certificate)) return lines;

  const pem = readFileSync(certificate);
  const isStale = abandoned !== undefined && coversName(pem, abandoned);
  if (coversName(pem, address.address) && !isStale) return lines;

  rmSync(certificate);
  return [
    ...lines,
    `The API gets a new certificate for this address. Give ${certificate} to its clients again.`,
  ];
}
