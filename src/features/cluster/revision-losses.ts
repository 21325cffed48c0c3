// SPDX-License-Identifier: Apache-2.0
/**
 * Compares two revisions of a cluster for `apply` and `rollback`: which names would lose addresses.
 *
 * The command does this itself, so it works with servers of any version and from any machine. A
 * revision may have thousands of zone files; only those are fetched in which a name begins or ceases
 * to be steered.
 */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { hasError } from "../../base/faults.ts";
import { reasonOf } from "../../base/reason.ts";
import { readZone } from "../../compile/zone.ts";
import { expandFolders } from "../../config/folders.ts";
import { parseYaml } from "../../config/yaml.ts";
import type { EndpointStatus, ForcedStatus } from "../../control/documents.ts";
import {
  type AddressLoss,
  lostAddresses,
  type PresentHealth,
  unevenlySteered,
  type Version,
} from "../../control/lost-addresses.ts";
import { Type } from "../../dns/iana.ts";
import { nameFromText } from "../../dns/names.ts";
import { addressWithPort } from "../../health/targets.ts";
import type { ForcedState, JudgedStatus } from "../../health/verdict.ts";
import { checkState } from "../../resource/check.ts";
import { decodeState } from "../../resource/decode.ts";
import { applyPeriods } from "../../resource/periods.ts";
import type { DesiredState, Zone } from "../../resource/types.ts";
import type { RevisionFiles } from "../../revision/documents.ts";
import type { FileDigest } from "../../revision/revision.ts";
import { isInside, SHARED_CONFIG_NAME } from "../../revision/revision.ts";
import type { Refusal } from "../../terminal/actions.ts";
import { lookAhead } from "../../zone/ahead.ts";
import { findRRset } from "../../zone/owner-index.ts";

/** Two revisions of a cluster, and what a server knows of endpoints now. */
export interface LossRequest {
  readonly before: RevisionFiles["files"];
  readonly after: RevisionFiles["files"];
  read(digest: FileDigest): Promise<Uint8Array>;
  readonly endpoints: readonly EndpointStatus[];
  readonly forced: readonly ForcedStatus[];
}

export async function revisionLosses(
  request: LossRequest,
): Promise<readonly AddressLoss[] | Refusal> {
  const scratch = createScratch();
  try {
    const old = await openRevision(request.before, request.read, scratch, "before");
    const next = await openRevision(request.after, request.read, scratch, "after");
    if (old === null) return { error: "the revision in force has errors" };
    if (next === null) return { error: "the new revision has errors" };
    const owners = unevenlySteered(old.state, next.state);
    const before = await versionOf(old, owners, false);
    const after = await versionOf(next, owners, true);
    return lostAddresses(before, after, healthOf(request.endpoints, request.forced));
  } catch (error) {
    // A full disk must not keep an operator from changing the cluster.
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    return { error: reasonOf(error) };
  } finally {
    scratch.remove();
  }
}

/** A temporary folder that is made only if a file is written. */
function createScratch() {
  let folder: string | null = null;
  const pathOf = (path: string): string => {
    folder ??= mkdtempSync(join(tmpdir(), "azimuth-revision-"));
    return join(folder, path);
  };
  return {
    pathOf,
    write(path: string, octets: Uint8Array): void {
      mkdirSync(dirname(pathOf(path)), { recursive: true });
      writeFileSync(pathOf(path), octets);
    },
    remove(): void {
      if (folder !== null) rmSync(folder, { recursive: true, force: true });
    },
  };
}

interface OpenRevision {
  readonly state: DesiredState;
  /** Writes the file of a zone with all that it includes, and gives its path. */
  fetchZone(zone: Zone): Promise<string>;
}

/** Null if it has errors. `name` is its folder in `scratch`. */
async function openRevision(
  files: LossRequest["before"],
  read: LossRequest["read"],
  scratch: ReturnType<typeof createScratch>,
  name: string,
): Promise<OpenRevision | null> {
  const digests = new Map(files.filter(([path]) => isInside(path)));
  const digest = digests.get(SHARED_CONFIG_NAME);
  if (digest === undefined) return null;
  const { value, placeOf, faults } = parseYaml(SHARED_CONFIG_NAME, await read(digest));
  if (hasError(faults) || typeof value !== "object") return null;
  const raw = (value ?? {}) as Readonly<Record<string, unknown>>;
  const hasFolders = raw["zoneFolders"] !== undefined;
  // The names of files say which zones a folder has.
  for (const path of hasFolders ? digests.keys() : []) {
    scratch.write(join(name, path), new Uint8Array());
  }
  const root = hasFolders ? scratch.pathOf(name) : resolve(name);
  const resolvePath = (path: string): string => resolve(root, path);
  const { decoded, faults: found } = decodeState(raw, {
    placeOf,
    resolvePath,
    defaultCountryFile: resolvePath("country.mmdb"),
    foundZones: expandFolders(raw["zoneFolders"], resolvePath, placeOf, () => true).zones(),
    zonesFolder: root,
    learnedFolder: root,
  });
  if (hasError(found) || hasError(checkState(decoded, raw, placeOf))) return null;
  return {
    state: applyPeriods(decoded.state, Date.now()).state,
    async fetchZone({ file }) {
      // It grows by the files that these include.
      const paths = new Set([relative(root, file)]);
      for (const path of paths) {
        if (!digests.has(path)) continue;
        const octets = await read(digests.get(path)!);
        scratch.write(join(name, path), octets);
        lookAhead(octets, (included) => {
          paths.add(join(dirname(path), included));
          return 0;
        });
      }
      return scratch.pathOf(join(name, relative(root, file)));
    },
  };
}

/** `assumed`: whether a name has records if its zone has no file to say so, as a secondary. */
async function versionOf(
  { state, fetchZone }: OpenRevision,
  owners: readonly string[],
  assumed: boolean,
): Promise<Version> {
  const zones = new Map(state.zones.map((zone) => [zone.apex, zone]));
  const zoneOf = (name: string): Zone | undefined =>
    zones.get(name) ?? (name === "." ? undefined : zoneOf(parentOf(name)));
  const answered = new Set<string>();
  for (const [zone, own] of Map.groupBy(owners, zoneOf)) {
    if (zone === undefined) continue;
    const hasFile = zone.transfer.primaries.length === 0 && zone.forward === undefined;
    const answers = hasFile ? readAnswers(zone, await fetchZone(zone)) : null;
    for (const owner of own) {
      for (const type of ["A", "AAAA"] as const) {
        if (answers?.(owner, type) ?? assumed) answered.add(`${owner} ${type}`);
      }
    }
  }
  return { state, hasRecords: (owner, type) => answered.has(`${owner} ${type}`) };
}

function parentOf(name: string): string {
  return name.replace(/^(?:\\.|[^.\\])*\./, "") || ".";
}

/** Tells whether a zone has an address or a CNAME for a name, also by a wildcard beside it. */
function readAnswers({ apex, steered }: Zone, file: string) {
  const { zone } = readZone({ apex, file, steered });
  if (zone === null) return null;
  const find = (owner: string): number => {
    const name = nameFromText(owner)!;
    return zone.index.find(name, 0, name.length);
  };
  const steeredAt = Map.groupBy(steered, ({ owner }) => owner);
  return (name: string, type: "A" | "AAAA"): boolean => {
    const exists = find(name) >= 0 || steeredAt.has(name);
    const owner = exists ? name : `*.${parentOf(name)}`.replace(/^\*\.\.$/, "*.");
    return ([type, "CNAME"] as const).some(
      (one) =>
        findRRset(zone.value, zone.index, find(owner), Type[one]) >= 0 ||
        steeredAt.get(owner)?.some(({ types }) => types.includes(one)),
    );
  };
}

/** From the documents of a server. An address that it does not probe yet is unknown. */
function healthOf(
  endpoints: readonly EndpointStatus[],
  forced: readonly ForcedStatus[],
): PresentHealth {
  const statuses = new Map<string, JudgedStatus>();
  for (const { probed, addresses } of endpoints) {
    const isDownHere = addresses.some(({ status }) => status === "down");
    for (const { address, status } of addresses) {
      // `probed` is what the cluster has agreed on, and `status` what this server sees.
      const isDown = isDownHere ? status === "down" && probed !== "up" : probed === "down";
      if (statuses.get(address) !== "down") statuses.set(address, isDown ? "down" : "up");
    }
  }
  return {
    statusOf: (target) => statuses.get(addressWithPort(target)) ?? "unknown",
    forced: forced.filter(({ source }) => source !== "configuration").map(forcedOf),
  };
}

function forcedOf({ subject, state, source, author, reason }: ForcedStatus): ForcedState {
  const [, scope = "endpoint", id = subject] = /^(pop|pool):(.*)$/.exec(subject) ?? [];
  const own = scope as ForcedState["scope"];
  return { scope: own, id, state, source, author, reason, since: null, until: null };
}
