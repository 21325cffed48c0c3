// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the steered names that would lose addresses with a new revision. It runs in the command
 * line, as a fallback for servers up to version 0.3.0, whose review does not check this. It fetches
 * only the zone files in which a name begins or ceases to be steered.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { typesAt } from "../../dns/zone/owner-index.ts";
import {
  createScratch,
  fetchZone,
  type RevisionConfig,
  type RevisionSource,
  readRevisionConfig,
} from "../../reconciler/compile/revision-files.ts";
import { readZone } from "../../reconciler/compile/unbuilt-zone.ts";
import {
  type Answering,
  listOwnersToLookUp,
  reviewAddresses,
} from "../../reconciler/review/addresses.ts";
import type { EndpointStatus, ForcedStatus } from "../../state/documents/documents.ts";
import type { RevisionFiles } from "../../state/revision/documents.ts";
import type { FileDigest } from "../../state/revision/revision.ts";
import { lookupKey } from "../../steering/discovery/lookups.ts";
import { expandPools } from "../../steering/discovery/pools.ts";
import type { FindLookup, Found, Target } from "../../steering/discovery/types.ts";
import { addressWithPort } from "../../steering/health/targets.ts";
import type { ForcedState, JudgedStatus } from "../../steering/health/verdict.ts";
import type { PresentHealth } from "../../steering/planning/answer-sources.ts";
import { findEnclosingZone } from "../../steering/resource/changes.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";

/**
 * The lists of files of the revision in force and of the new one, and a way to read any of these
 * files.
 */
export interface Revisions {
  readonly before: RevisionFiles["files"];
  readonly after: RevisionFiles["files"];
  read(digest: FileDigest): Promise<Uint8Array>;
}

/** The present health, forced states and discovery results, from the server's API. */
export interface Reported {
  readonly endpoints: readonly EndpointStatus[];
  readonly forced: readonly ForcedStatus[];
  readonly lookups: readonly LookupDocument[];
}

/** The result of one lookup of discovery: the endpoints that a host name or another source gave. */
interface LookupDocument {
  readonly key: string;
  readonly isAnswered: boolean;
  readonly targets: readonly (Omit<Target, "labels"> & {
    readonly labels: readonly { readonly name: string; readonly value: string }[];
  })[];
}

/** Returns one line for each loss, or a string with the reason why the check failed. */
export async function computeLossesLocally(
  { before, after, read }: Revisions,
  reported: Reported,
): Promise<readonly string[] | string> {
  // A folder for the temporary copies of zone files.
  const scratch = createScratch();
  const old = { tree: new Map(before), read, scratch, name: "before" };
  const next = { tree: new Map(after), read, scratch, name: "after" };

  try {
    const [oldConfig, newConfig] = [await readRevisionConfig(old), await readRevisionConfig(next)];
    if (oldConfig === null) return "the revision in force has errors";
    if (newConfig === null) return "the new revision has errors";

    // `owners` are the names that begin or cease to be steered.
    const [owners, findLookup] = [
      listOwnersToLookUp(oldConfig.state, newConfig.state),
      createLookupFinder(reported.lookups),
    ];
    return reviewAddresses(
      await loadAnswering(old, oldConfig, owners, findLookup),
      await loadAnswering(next, newConfig, owners, findLookup),
      reportToHealth(reported),
      Date.now(),
    );
  } catch (error) {
    // An error of the system, such as a full disk, must not keep an operator from changing the
    // cluster. Any other error is thrown on.
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    return reasonOf(error);
  } finally {
    scratch.remove();
  }
}

/**
 * Loads what decides the answers in one revision: its pools with discovered endpoints, and the
 * record types of `owners`.
 */
async function loadAnswering(
  source: RevisionSource,
  { state, pathOf }: RevisionConfig,
  owners: readonly string[],
  findLookup: FindLookup,
): Promise<Answering> {
  const types = new Map<string, readonly number[]>();
  for (const [zone, zoneOwners] of Map.groupBy(owners, (owner) =>
    findEnclosingZone(state, owner),
  )) {
    // The records of a zone without a file, such as a secondary, stay unknown.
    if (zone !== undefined && !hasOwnFile(zone)) continue;
    const file = zone && (await fetchZone(source, pathOf(zone)));
    // Undefined if there is no zone or no file, so that the names have no records. Null if the file
    // has errors, so that their types stay unknown.
    const content =
      zone && file ? readZone({ apex: zone.apex, file, steered: zone.steered }).zone : undefined;
    if (content === null) continue;
    for (const owner of zoneOwners)
      types.set(owner, content ? typesAt(content, nameFromText(owner)!) : []);
  }

  return {
    state: expandPools(state, findLookup),
    recordTypes: (owner) => types.get(owner) ?? null,
  };
}

/** Returns a function that finds the reported result of a lookup; null if it has none yet. */
function createLookupFinder(lookups: readonly LookupDocument[]): FindLookup {
  const results = new Map<string, Found>();
  for (const { key, targets } of lookups.filter(({ isAnswered }) => isAnswered)) {
    const rows = targets.map(({ labels, ...target }) => {
      const byName = Object.fromEntries(labels.map(({ name, value }) => [name, value]));
      return [target.id, { ...target, labels: byName }] as const;
    });
    // Any TTL, even 0, marks the lookup as answered. So a name without addresses does not count as
    // pending.
    results.set(key, { targets: new Map(rows), ttlSecs: 0 });
  }
  return (lookup) => results.get(lookupKey(lookup)) ?? null;
}

/** Converts the reported health. An address that the server does not probe yet is unknown. */
function reportToHealth({ endpoints, forced }: Reported): PresentHealth {
  const statuses = new Map<string, JudgedStatus>();
  for (const { probed, addresses } of endpoints) {
    const isDownHere = addresses.some(({ status }) => status === "down");
    for (const { address, status } of addresses) {
      // `probed` is the verdict on the whole endpoint, which a cluster may have agreed on. `status`
      // is what this server sees at one address. If this server sees no failed address, the verdict
      // applies to all addresses. If it sees some, only those are down, and none if the verdict is
      // up.
      const isDown = isDownHere ? status === "down" && probed !== "up" : probed === "down";
      // Endpoints may share an address. Down wins.
      if (statuses.get(address) !== "down") statuses.set(address, isDown ? "down" : "up");
    }
  }

  return {
    statusOf: (target) => statuses.get(addressWithPort(target)) ?? "unknown",
    /**
     * The forced states that the files order are left out, because each revision brings its own.
     */
    forced: forced.filter(({ source }) => source !== "configuration").map(statusToForcedState),
  };
}

function statusToForcedState({
  subject,
  state,
  source,
  author,
  reason,
}: ForcedStatus): ForcedState {
  // A subject is `pop:ID`, `pool:ID`, or the plain id of an endpoint.
  const [, scope = "endpoint", id = subject] = /^(pop|pool):(.*)$/.exec(subject) ?? [];
  const knownScope = scope as ForcedState["scope"];
  return { scope: knownScope, id, state, source, author, reason, since: null, until: null };
}
