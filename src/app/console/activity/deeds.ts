// SPDX-License-Identifier: Apache-2.0
/**
 * Turns entries of the audit log into text for the tab "Audit log", and groups repeated entries.
 */
import type { AuditDocument as Entry } from "../../../state/documents/documents.ts";

/** The title of an entry, by API operation. `{name}` is replaced by the parameter of that name. */
const OPERATION_TITLES: Readonly<Record<string, string>> = {
  drain: "Drain {subject}",
  undrain: "End the drain of {subject}",
  resume: "Resume {subject}",
  forceDown: "Force {subject} down",
  forceUp: "Force {subject} up",
  forceAuto: "End the forced state of {subject}",
  presentChallenge: "Add an ACME challenge for {fqdn}",
  cleanupChallenge: "Remove the ACME challenge for {fqdn}",
  sendVerdicts: "Report health to the probe {probe}",
  putDatabase: "Upload the database {database}",
  updateDatabase: "Update the database {database}",
  rollbackDatabase: "Roll back the database {database}",
  changeResources: "Change steering",
  addMachine: "Add a machine",
  replaceMachine: "Replace the machine {address}",
  removeMachine: "Remove the machine {address}",
  putResource: "Set {kind} {id}",
  patchResource: "Change {kind} {id}",
  deleteResource: "Delete {kind} {id}",
  putEndpointResource: "Set the endpoint {pool}/{endpoint}",
  patchEndpointResource: "Change the endpoint {pool}/{endpoint}",
  deleteEndpointResource: "Delete the endpoint {pool}/{endpoint}",
  addServer: "Add the server {server}",
  removeServer: "Remove the server {server}",
  moveServer: "Move the server {server} to {address}",
  createInvitation: "Invite a {role}",
  revokeInvitation: "Revoke the invitation {invitation}",
  revokeInvitations: "Revoke all invitations",
  joinCluster: "Join as the {role} {server}",
  recoverCluster: "Recover the cluster",
  restoreBackup: "Restore the backup {file}",
  createRevision: "Apply a revision",
  previewRevision: "Preview a revision",
  previewPromotion: "Preview the promotion of the rollout",
  reportLoad: "Report draining={draining} for {endpoint}",
  promoteRollout: "Promote the rollout",
  abortRollout: "Abort the rollout",
  acceptSource: "Accept the list of the source {source}",
  relearn: "Forget learned latencies",
  createZone: "Create the zone {zone}",
  deleteZone: "Delete the zone {zone}",
  reloadZone: "Reload the zone {zone}",
  refreshZone: "Refresh the zone {zone}",
  retransferZone: "Transfer the zone {zone} again",
  notifyZone: "Notify the secondaries of {zone}",
  flushZone: "Write the zone {zone} to its file",
  changeRecords: "Change records in {zone}",
  putRecords: "Set {name} {type} in {zone}",
  deleteRecords: "Delete {name} {type} in {zone}",
  addRecords: "Add to {name} {type} in {zone}",
  removeRecords: "Remove from {name} {type} in {zone}",
  update: "Update {zone} by DNS",
  putZoneSettings: "Set the settings of {zone}",
  editZoneSettings: "Change the settings of {zone}",
  undoChange: "Undo change {change}",
  rollKey: "Roll a key of {zone}",
  abortRollover: "Abort the key rollover of {zone}",
  forgetKeys: "Forget the keys of {zone}",
  confirmDs: "Confirm the DS record of {zone}",
  importKeys: "Import keys for {zone}",
  confirmClock: "Confirm the clock",
  confirmAbsent: "Confirm that a server is gone",
  signIn: "Sign in with the role {role}",
  endSession: "End a session of {user}",
  endUserSessions: "End all sessions of {user}",
  upgrade: "Upgrade the server",
  stop: "Stop the server",
  reload: "Reload the configuration",
};

/** The title of `forceAuto`, by the state that it has ended. */
const ENDING_TITLES: Readonly<Record<string, string>> = {
  draining: "End the drain of {subject}",
  down: "Stop forcing {subject} down",
  up: "Stop forcing {subject} up",
};

function findTitle(operation: string, { all, ended = "" }: Entry["parameters"]) {
  if (operation !== "forceAuto") return OPERATION_TITLES[operation];
  return all === "true"
    ? "End all forced states"
    : (ENDING_TITLES[ended] ?? OPERATION_TITLES[operation]);
}

const KIND_NOUNS: Readonly<Record<string, string>> = {
  pops: "the POP",
  pools: "the pool",
  policies: "the policy",
  probes: "the probe",
  maps: "the map",
  names: "the steered name",
};

export function describeAuditEntry({ operation, parameters }: Entry): string {
  // An operation of the PowerDNS API has a prefix: `powerdns.createZone` gives the dialect
  // "powerdns" and the name "createZone". Other operations have no dialect.
  const [, dialect, name = operation] = /^(powerdns)\.(.*)$/.exec(operation) ?? [];
  const values: Record<string, string | undefined> = {
    ...(dialect && { zone: parameters["id"] ?? parameters["name"] }),
    ...parameters,
    kind: KIND_NOUNS[parameters["kind"] ?? ""] ?? parameters["kind"],
  };

  // An operation without a title is spelled out: `changeZone` becomes
  // "Change zone".
  const spelledOut = name
    .replace(/[A-Z]/g, (capital) => ` ${capital.toLowerCase()}`)
    .replace(/^./, (initial) => initial.toUpperCase());
  const text = (findTitle(name, parameters) ?? `${spelledOut} {zone}`).replace(
    /\{(\w+)\}/g,
    (_, key) => values[key] ?? "",
  );
  return text.trim() + (dialect ? " (PowerDNS API)" : "");
}

export const hasFailed = ({ status }: Entry): boolean => status >= 400;

const RESULTS: Readonly<Record<number, string>> = {
  401: "not allowed",
  403: "not allowed",
  404: "not found",
  409: "conflict",
  412: "conflict",
};

export function resultText(entry: Entry): string {
  if (!hasFailed(entry)) return "done";
  return RESULTS[entry.status] ?? (entry.status >= 500 ? "failed" : "refused");
}

/** Equal entries that are at most this far apart count as repetitions. */
const REPEAT_MS = 600_000;

/**
 * Groups the entries in which one caller repeats one operation with the same result. `entries` are
 * oldest first; the groups and their entries are newest first.
 */
export function groupRepeatedEntries(entries: readonly Entry[]): readonly (readonly Entry[])[] {
  const repetitionKey = (entry: Entry): string =>
    JSON.stringify([
      entry.who,
      entry.from,
      entry.follower,
      describeAuditEntry(entry),
      entry.status,
      entry.detail,
      new Date(entry.at).toDateString(),
    ]);

  const groups: Entry[][] = [];
  const latestGroupByKey = new Map<string, Entry[]>();
  for (const entry of entries.toReversed()) {
    const key = repetitionKey(entry);
    const group = latestGroupByKey.get(key);
    const isNear =
      group !== undefined && Date.parse(group.at(-1)!.at) - Date.parse(entry.at) <= REPEAT_MS;
    // Only adjacent entries are grouped, or the order of a drain and its end would be lost. Health
    // reports are exempt, because they arrive between all other entries.
    const isAdjacent = group === groups.at(-1) || entry.operation === "sendVerdicts";
    if (isNear && isAdjacent) group.push(entry);
    else groups.push(latestGroupByKey.set(key, [entry]).get(key)!);
  }

  return groups;
}

export function valueLines(value: string): readonly string[] {
  if (!/^[[{]/.test(value)) return [value];
  try {
    const parsed: unknown = JSON.parse(value);
    return (Array.isArray(parsed) ? parsed : [parsed]).map((element) =>
      formatJsonValue(element, false),
    );
  } catch {
    // The log truncates a long value, which is then no valid JSON.
    return [`${value}…`];
  }
}

function formatJsonValue(value: unknown, isNested: boolean): string {
  if (typeof value !== "object" || value === null) return String(value);
  const parts = Array.isArray(value)
    ? value.map((element) => formatJsonValue(element, true))
    : Object.entries(value).map(([key, field]) => `${key}: ${formatJsonValue(field, true)}`);
  return isNested && !Array.isArray(value) ? `(${parts.join(", ")})` : parts.join(", ");
}
