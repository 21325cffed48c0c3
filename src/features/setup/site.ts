// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and edits the installation on this machine, which the setup commands call `site`: its
 * configuration file and its state folder. Edits return a new `Installation` in memory; start.ts
 * writes the file.
 */

import { chownSync, existsSync, readFileSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { dirname, resolve } from "node:path";
import { stringify } from "yaml";
import { errorsOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { requireText } from "../../base/common/text.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { makeFolder } from "../../base/system/folder.ts";
import { type IdentityFile, identityPath, writeIdentity } from "../../cluster/identity/files.ts";
import { listActiveVoters } from "../../cluster/identity/roster.ts";
import { faultText } from "../../reconciler/desired/unserved-text.ts";
import { createLocalEntry } from "../../runtime/telemetry/audit-entry.ts";
import { openAuditFile } from "../../runtime/telemetry/audit-file.ts";
import { type Call, resolveArgumentPath } from "../../runtime/terminal/command.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { listenText } from "../../state/config/listen.ts";
import { type Loaded, loadConfigText } from "../../state/config/load.ts";
import { parseYaml } from "../../state/config/yaml.ts";
import { editYaml } from "../../state/config/yaml-edit.ts";
import type { Member } from "../../state/store/member-rows.ts";
import { canonicalText, type Written } from "../../steering/resource/written.ts";
import { chooseListen, isOwnAddress, splitAddress } from "./addresses.ts";
import { NodeEditor } from "./node-editor.ts";
import { canUseSystemd, ensureServiceUser, SYSTEM_CONFIG, SYSTEM_STATE } from "./systemd.ts";

export interface SetupOptions {
  readonly name?: string;
  readonly listen?: string;
  readonly address?: string;
  readonly hostNames?: string;
  readonly from?: string;
  readonly of?: string;
  readonly api?: string;
  readonly state?: string;
  readonly start?: Installation["start"];
  readonly cluster?: true;
  readonly xdp?: true;
  readonly force?: true;
  readonly expires?: string;
  /** The join token to revoke, or its id. True revokes all tokens. */
  readonly revoke?: true | string;
  readonly list?: true;
  readonly once?: true;
  readonly many?: boolean;
  readonly quiet?: true;
}

export interface Installation {
  readonly file: string;
  /** The present content of the file; null if there is none. */
  readonly before: Uint8Array | null;
  /** True if `text` is a new configuration, and not derived from `before`. */
  readonly isNew: boolean;
  /** The configuration that is to be written. */
  readonly text: string;
  /** `text`, parsed and checked. */
  readonly loaded: Loaded;
  /** How the server is started: by systemd, as a detached process, or not at all. */
  readonly start: "service" | "background" | "no";
  /** The server is to get the capabilities for XDP. */
  readonly grantsXdp?: true;
  /**
   * The running service lacks those capabilities. A handover cannot add them, so it must be
   * restarted.
   */
  readonly mustRestart?: true;
}

/**
 * The unedited configuration of the Debian package (deploy/debian/azimuth.yaml). It may be
 * replaced.
 */
const PACKAGE_CONFIG = {
  node: { state: SYSTEM_STATE, listen: ["127.0.0.1:53", "[::1]:53"] },
  zones: {},
};

const isRoot = (): boolean => process.geteuid?.() === 0;

/**
 * Reads the installation, or composes a new one in memory. If `file` is given, it must exist, and
 * is never replaced. Otherwise the path is --config, or ./azimuth.yaml; root uses the system's file
 * if there is no local one.
 */
export async function findSite(call: Call<SetupOptions>, file?: string): Promise<Installation> {
  const { options, terminal } = call;
  const local = resolveArgumentPath(call, "azimuth.yaml");
  const defaultPath = isRoot() && !terminal.exists(local) ? SYSTEM_CONFIG : local;
  const path = file ?? resolveArgumentPath(call, options.config ?? defaultPath);
  const before = file !== undefined || existsSync(path) ? readFileSync(path) : null;

  const isSystem = path === SYSTEM_CONFIG && options.state === undefined;
  const start = options.start ?? (isSystem && canUseSystemd() ? "service" : "background");
  if (start === "service" && !(isSystem && canUseSystemd()))
    throw new Error(
      `--start service needs root, systemd, ${SYSTEM_CONFIG} and ${SYSTEM_STATE}: use --start background`,
    );

  const isPackageConfig =
    before !== null &&
    canonicalText(parseYaml(path, before).value) === canonicalText(PACKAGE_CONFIG);
  const isNew = before === null || (isPackageConfig && file === undefined);
  const text = isNew ? await composeNewConfig(call, path) : requireText(path, before);
  return { file: path, before, isNew, text, loaded: loadText(path, text), start };
}

async function composeNewConfig(call: Call<SetupOptions>, file: string): Promise<string> {
  const { name = hostname().split(".")[0]!.toLowerCase(), listen, state, api } = call.options;
  const defaultState = dirname(file) === dirname(SYSTEM_CONFIG) ? SYSTEM_STATE : "state";
  const toYamlScalar = (text: string): string => stringify(text, { lineWidth: 0 }).trim();
  const addresses = listen?.split(",").map((address) => address.trim()) ?? [await chooseListen()];

  return `# \`azimuth check\` finds errors. All options: docs/reference/gen/config.md
node:
  name: ${toYamlScalar(name)}
  listen: ${JSON.stringify(addresses)}
  state: ${toYamlScalar(state === undefined ? defaultState : resolveArgumentPath(call, state))}
  api: ${JSON.stringify(api ?? "127.0.0.1:8443")}

zones: {}
`;
}

/**
 * Throws if --listen, --api or --state differs from an existing file. That file is not rewritten,
 * so the option would have no effect.
 */
export function refuseConflictingOptions(call: Call<SetupOptions>, site: Installation): void {
  if (site.isNew) return;
  const { listen, api, state } = call.options;

  const node = (parseYaml(site.file, Buffer.from(site.text)).value as Written)["node"] as Written;
  const conflicting = Object.entries({
    listen: listen && listen.replace(/\s/g, "") !== String(node?.["listen"]),
    api: api && api !== node?.["api"],
    state: state && resolveArgumentPath(call, state) !== resolve(site.loaded.node.stateFolder),
  }).find(([, differs]) => differs)?.[0];

  if (conflicting)
    throw new Error(
      `--${conflicting} differs from node.${conflicting} in ${site.file}: edit that file, or omit --${conflicting}`,
    );
}

export function loadText(file: string, text: string): Loaded {
  const options = { defaultCountryFile: defaultCountryFile() };
  const { value, faults } = loadConfigText(file, Buffer.from(text), options);
  if (value === null) throw new Error(faultText(errorsOf(faults)[0]!));
  return value;
}

/**
 * Returns the installation with a `node.cluster` section for `self`, which is this server's entry
 * among the cluster's `members`.
 */
export async function withCluster(
  site: Installation,
  self: Member,
  members: readonly Member[],
): Promise<Installation> {
  const raw = parseYaml(site.file, Buffer.from(site.text)).value as Written;
  const node = (raw["node"] ?? {}) as Written;
  const pathTo = (file: IdentityFile): string =>
    identityPath(String(node["state"] ?? "state"), file);

  const voters = Object.fromEntries(
    listActiveVoters(members).map((voter) => [voter.name, listenText(voter.address)]),
  );
  const isVoter = self.role === "voter";
  const { host, port } = splitAddress(self.address);
  const cluster = {
    ...(node["cluster"] as Written | undefined),
    ...(isVoter ? { servers: { ...voters, [self.name]: self.address } } : { follow: voters }),
    /** An address in front of NAT cannot be bound, so the voter listens on all addresses. */
    ...(isVoter && !(await isOwnAddress(host)) && { listen: `*:${port}` }),
    certificate: pathTo("certificate"),
    key: pathTo("key"),
    ca: pathTo("ca"),
  };
  const signing = {
    secretFile: pathTo("signingSecret"),
    ...(node["signing"] as Written | undefined),
  };
  const next = { ...node, name: self.name, cluster, ...(isVoter && { signing }) };

  // A new server that joins keeps only `node`. It gets the other sections from its cluster.
  const isJoining = site.isNew && members.length > 1;
  const text = editYaml(site.text, raw, { ...(!isJoining && raw), node: next });
  return { ...site, text, loaded: loadText(site.file, text) };
}

/**
 * Creates the folder of the configuration, and the state folder, owned by the user that the server
 * will run as.
 */
export function makeServerFolders({ loaded, start, file }: Installation): void {
  const folder = resolve(loaded.node.stateFolder);
  makeFolder(dirname(file), 0o755);
  const user = start === "service" ? ensureServiceUser() : null;
  if (existsSync(folder)) return;
  makeFolder(dirname(folder), 0o755);
  makeFolder(folder, 0o700);
  if (user !== null) chownSync(folder, user.uid, user.gid);
}

/**
 * Adds --host-names, and an --address that is not on this machine, to the names in the API's
 * certificate. A voter's address is not added, because the server takes it from `node.cluster`.
 */
export async function withPublicNames(
  { options }: Call<SetupOptions>,
  site: Installation,
  isVoter: boolean,
): Promise<Installation> {
  const names = options.hostNames?.split(",").map((name) => name.trim()) ?? [];
  const { host } = splitAddress(options.address ?? "");
  // A host name counts as not on this machine.
  if (!isVoter && host !== "" && !(isIP(host) && (await isOwnAddress(host)))) names.push(host);
  if (names.length === 0) return site;

  const editor = new NodeEditor(site.text);
  editor.add(["apiAccess", "names"], names);
  const text = editor.text();
  return { ...site, text, loaded: loadText(site.file, text) };
}

export function listHostNames({ loaded }: Installation): readonly string[] {
  return (loaded.node.apiAccess?.names ?? []).filter((name) => !isIP(name));
}

export function warn({ terminal }: Pick<Call, "terminal">, text: string): void {
  terminal.err(`azimuth: warning: ${printable(text)}\n`);
}

export function saveIdentity(
  { loaded }: Installation,
  texts: Parameters<typeof writeIdentity>[1],
): void {
  const { stateFolder } = loaded.node;
  actAsOwner(stateFolder, () => writeIdentity(stateFolder, texts));
}

/**
 * Writes an audit entry for a command that changes the state folder without the server. A failure
 * to write it is only a warning.
 */
export function auditCommand(
  call: Pick<Call, "terminal">,
  stateFolder: string,
  operation: string,
  parameters: Readonly<Record<string, string>>,
): void {
  if (!existsSync(stateFolder)) return;

  const entry = createLocalEntry(call.terminal.user(), operation, parameters);
  try {
    actAsOwner(stateFolder, () => openAuditFile(stateFolder).append(entry));
  } catch (error) {
    warn(call, `this command could not be written to the audit log: ${reasonOf(error)}`);
  }
}

/**
 * Runs `write` as the owner of the state folder. So the server can read what is written, and root
 * follows no link that the server has put into its folder.
 */
export function actAsOwner(stateFolder: string, write: () => void): void {
  const { uid, gid } = statSync(stateFolder);
  if (!isRoot() || uid === 0) {
    write();
    return;
  }

  process.setegid!(gid);
  process.seteuid!(uid);
  try {
    write();
  } finally {
    process.seteuid!(0);
    process.setegid!(process.getgid!());
  }
}
