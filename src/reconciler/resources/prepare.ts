// SPDX-License-Identifier: Apache-2.0
/**
 * Validates a change of steering resources, and builds its transaction for the store. The change is
 * merged with the files and the stored rows. The result is then checked for permissions, errors,
 * room in the table, and harm to clients. Nothing is written here.
 *
 * These sets of rows occur:
 *   overrides        all rows as they are stored
 *   merged.rows      the stored rows that apply to the files in force
 *   merged.updates   rewrites and deletions of stored rows that an edit of the files has made necessary
 *   edit.rows        the rows that this request writes or deletes
 *
 * Beside the rows, the store keeps a copy of each resource of the files that a row needs, in case
 * the files drop it. `listWantedCopies` lists those copies.
 */

import { listText } from "../../base/common/list-text.ts";
import { Type } from "../../dns/protocol/iana.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import type { TableImage } from "../../serving/table/table-image.ts";
import { adjustWrittenRows } from "../../state/merge/steering/after-export.ts";
import { listWantedCopies, type Merged, mergeSteering } from "../../state/merge/steering/merge.ts";
import {
  applySteeringRows,
  planSteeringWrites,
  STEERING_SCOPE,
} from "../../state/store/steering-rows.ts";
import type { Range } from "../../state/store/transaction.ts";
import {
  findLostAddresses,
  readPresentHealth,
  type Version,
} from "../../steering/planning/lost-addresses.ts";
import { findEnclosingZone, findZoneByApex, withZones } from "../../steering/resource/changes.ts";
import {
  CombineCache,
  type CombineContext,
  combineView,
} from "../../steering/resource/overlay/combine.ts";
import {
  keyText,
  type Override,
  type Overrides,
  pathOfKey,
  resourceKeyFromPath,
  resourceKeyFromText,
  resourceText,
} from "../../steering/resource/overlay/keys.ts";
import { findValueInView, type View, withOverrides } from "../../steering/resource/overlay/view.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import { type Path, pathText } from "../../steering/resource/place.ts";
import { lostToRolloutText } from "../../steering/resource/staged.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";
import { listSteeredTypesAt, reviewAddresses } from "../review/addresses.ts";
import { warnOfForcedStates } from "../review/changed-endpoints.ts";
import { givesAddress, NEEDS_FORCE } from "../review/records.ts";
import { readServedNames, type ServedNames } from "../review/served-names.ts";
import { reviewZones } from "../review/zones.ts";
import { type Edit, type EditInput, editResources } from "./edit.ts";
import { findMapAndPlanErrors, findSignatureBudgetErrors, findSteeredNameErrors } from "./fit.ts";
import { refuseFiles, refuseRequests } from "./guards.ts";
import { readResource } from "./read.ts";
import { findRoomErrors } from "./table-room.ts";
import {
  type ChangeOptions,
  type PreparedChange,
  type Refused,
  type ResourceChange,
  refused,
} from "./types.ts";

/** The present state of the server, against which a change is checked. */
export interface Present extends Pick<EditInput, "revision" | "staged"> {
  /** The files and the stored rows, merged into what is served. */
  readonly merged: Merged;
  /** The stored rows: the changes made through the API. */
  readonly overrides: Overrides;
  /** What is needed to decode and check the merged resources, with a cache. */
  readonly context: CombineContext;
  readonly core: CoreView;
  readonly memory: Pick<Memory, "table" | "control">;
  readonly image: TableImage;
  /** `node.signing.variantsMax`. */
  readonly variantsMax: number;
  /**
   * Adds the endpoints that come from outside, such as discovered ones. Without it there are none.
   */
  readonly expand?: (state: DesiredState) => DesiredState;
}

export interface Checked extends Omit<PreparedChange, "base" | "revision"> {
  /**
   * The steering before and after the change. The states have only the zones with steered names.
   */
  readonly states: readonly [before: DesiredState, after: DesiredState];
}

const NOT_VALID = "The change is not valid. Nothing has changed.";
const NO_ROOM = "The table has no room for the change. Nothing has changed.";

export function prepareChange(
  present: Present,
  changes: readonly ResourceChange[],
  options: ChangeOptions,
): Checked | Refused {
  const { merged, overrides, core } = present;
  const files = withNewZones(merged.files, options.newZones ?? []);
  const edit = editResources({ ...present, ...merged, files }, changes);
  if ("refusal" in edit) return edit;

  // `refuseFiles` refuses rows that name new files of the server, or commands. `next` is what will
  // be served after the change.
  const next =
    refuseFiles([files, merged.view], edit.rows) ?? mergeEdit(present, files, edit, changes);
  if ("refusal" in next) return next;

  // The steering before and after, as it is written. `states` below also has the endpoints from
  // outside.
  const written = [extractSteeredState(merged), extractSteeredState(next)] as const;
  // Only an admin may make the server send new probes, or send secrets to new addresses.
  const forbidden = refuseRequests(options.role ?? "operate", ...written);
  if (forbidden !== null) return forbidden;

  const { expand = (state) => state } = present;
  const states = [expand(written[0]), expand(written[1])] as const;
  const nameChanges = changes.filter(({ kind }) => kind === "names");
  const uncompilable = refuseUncompilable(present, states, nameChanges, options);
  if (uncompilable !== null) return uncompilable;

  const served = readServedNames(present.memory);
  const apexes = [...new Set(nameChanges.map(({ parent }) => parent))];
  const existingApexes = apexes.filter((apex) => !options.newZones?.includes(apex));
  // Two kinds of damage are told apart. `lost` has the names that stay steered and lose addresses,
  // which always needs `force`. `harms` has all other damage, which needs it only if
  // `node.requireForce` is set (`refusesHarm`).
  const harms = listZoneHarms(files, states, existingApexes, served, core.desired);
  const lost = listAddressLosses(core, states, served.hasAddress);
  // With `setsRecords`, the same transaction also changes records. The table then does not show
  // what these names will have, and the review of those records reports the losses instead.
  if (nameChanges.length > 0 && !options.setsRecords) {
    const indirect = listIndirectLosses(core, states, served, !!options.replacesRecords);
    harms.push(...indirect.filter((loss) => !lost.includes(loss)));
  }
  const unforced = refuseWithoutForce(lost, harms, options);
  if (unforced !== null) return unforced;

  // The transaction also carries the updates of rows that the merge with the files has asked for.
  const rowsToWrite = new Map([...merged.updates, ...edit.rows]);
  // The rows of the names' zones count as read, so that the transaction conflicts with a deletion
  // of such a zone. Otherwise the deleted zone would keep its names.
  const zoneReads = apexes.map((key): Range => ({ scope: "zones", key }));
  const writes = planSteeringWrites(overrides, rowsToWrite, listWantedCopies(next));
  const oldWarnings = new Set(merged.warnings.map(({ detail }) => detail));
  return {
    states,
    reads: [{ scope: STEERING_SCOPE, prefix: "" }, ...zoneReads],
    writes,
    steered: new Map(apexes.map((apex) => [apex, findZoneByApex(states[1], apex)?.steered ?? []])),
    keys: [...edit.rows.keys()],
    resources: changes.map((key) => readResource(next, key)),
    warnings: [
      ...lost,
      ...harms,
      ...warnOfForcedStates(written, core.forced),
      ...warnOfRolloutLosses(present, changes, next, rowsToWrite),
      ...next.warnings.map(({ detail }) => detail).filter((detail) => !oldWarnings.has(detail)),
    ],
  };
}

/** Refuses a change that the compilers would reject, or for which the table has no room. */
function refuseUncompilable(
  present: Present,
  states: Checked["states"],
  names: readonly ResourceChange[],
  options: ChangeOptions,
): Refused | null {
  const errors = [
    ...names.flatMap((key) =>
      findSteeredNameErrors(present.memory, key, states, !!options.replacesRecords),
    ),
    ...findMapAndPlanErrors(present.core, ...states),
    ...findSignatureBudgetErrors(states, present.variantsMax),
  ];
  if (errors.length > 0) return refused(422, NOT_VALID, errors);

  const shortages = findRoomErrors(present.core, present.image, states);
  return shortages.length > 0 ? refused(422, NO_ROOM, shortages) : null;
}

/**
 * Lost addresses always need `force`. Other harms need it only with `refusesHarm`, which is
 * `node.requireForce`.
 */
function refuseWithoutForce(
  lost: readonly string[],
  harms: readonly string[],
  options: ChangeOptions,
): Refused | null {
  const reasons = options.refusesHarm ? [...lost, ...harms] : lost;
  if (reasons.length === 0 || options.force) return null;

  const detail =
    lost.length > 0
      ? "Names would lose addresses. If this is intended, use --force, or force=true in the API."
      : `${NEEDS_FORCE}.`;
  return refused(
    422,
    detail,
    reasons.map((text) => ({ field: "force", detail: text })),
  );
}

/**
 * Merges the rows with the staged revision, the one that is being rolled out. Warns of each change
 * that would be lost once that revision is in force. `next` is what will be served now, and `rows`
 * are the rows to be written.
 */
function warnOfRolloutLosses(
  { staged, context, overrides }: Present,
  changes: readonly ResourceChange[],
  next: Merged,
  rows: ReadonlyMap<string, Override | null>,
): string[] {
  if (staged === null) return [];

  // The staged files lack the zones of the API. src/reconciler/live-review/rollout.ts checks the
  // names in those.
  const isKnown = ({ kind, parent }: ResourceChange): boolean =>
    kind !== "names" || findZoneByApex(staged.files.state, parent) !== undefined;
  const keys = changes.filter((key) => isKnown(key) && !key.reset);
  if (keys.length === 0) return [];

  const stagedRows = adjustWrittenRows(rows, overrides, next.files.state, staged);
  const writes = planSteeringWrites(overrides, stagedRows, listWantedCopies(next));
  const after = mergeSteering(
    staged.files,
    applySteeringRows(staged.overrides, writes),
    staged.revision,
    {
      ...context,
      cache: new CombineCache(),
    },
  );

  // The staged revision undoes a change in three ways: it restores a deleted resource, removes the
  // resource, or replaces its value because the row conflicts or cannot be served.
  return keys.flatMap((key) => {
    const subject = `the ${resourceText(key)}`;
    const willExist = findValueInView(after.view, key) !== null;
    if (findValueInView(next.view, key) === null)
      return willExist ? lostToRolloutText(`restores ${subject}`) : [];
    if (!willExist) return lostToRolloutText(`removes ${subject}`);

    const isLost = after.conflicting.has(keyText(key)) || after.suspended.has(keyText(key));
    return isLost ? lostToRolloutText(`replaces ${subject}`) : [];
  });
}

/**
 * Lists the names that lose addresses because their steering is removed, or because it replaces a
 * CNAME, ALIAS or wildcard. These count as ordinary harms. The change is not served yet, so both
 * versions are described with the records of the present table (`served`). `endOf` follows the
 * CNAME and ALIAS records of a name to the end of their chain. `replacesRecords` means that the
 * change deletes the records that conflict with its steered names.
 */
function listIndirectLosses(
  core: CoreView,
  [oldState, newState]: Checked["states"],
  served: ServedNames,
  replacesRecords: boolean,
): string[] {
  // Whether the change deletes the name's CNAME or ALIAS. An ALIAS is deleted only if addresses are
  // steered in its place.
  const isReplaced = (owner: string): boolean => {
    const records = (replacesRecords && served.recordTypes(owner)) || [];
    if (!records.includes(Type.ALIAS)) return records.includes(Type.CNAME);
    return listSteeredTypesAt(findEnclosingZone(newState, owner), owner).some(givesAddress);
  };
  // Returns the steered names of a zone after the change. The states have only zones with steered
  // names, so a zone that is in the old state alone has none left. Undefined keeps those of the
  // table.
  const findNewSteering = (apex: string) =>
    findZoneByApex(newState, apex) ?? (findZoneByApex(oldState, apex) && { steered: [] });

  // If the chain of a name leads to an unknown end, as in a foreign zone, the name may have had no
  // address anyway. Its types are given as null (unknown), so that no loss is reported.
  const before = {
    state: oldState,
    recordTypes: (owner: string) =>
      "unknown" in served.endOf(owner) ? null : served.recordTypes(owner),
    endOf: served.endOf,
  };
  // The chain of a replaced name ends at once, without records. Other chains are followed through
  // the new steered names.
  const after = {
    state: newState,
    recordTypes: served.recordTypes,
    endOf: (owner: string) =>
      isReplaced(owner) ? { types: [] } : served.endOf(owner, findNewSteering),
  };
  return reviewAddresses(before, after, readPresentHealth(core), Date.now());
}

/**
 * Reviews the zones whose steered names change. The states have only zones with steered names, so a
 * zone that one of them lacks is taken from the files.
 */
function listZoneHarms(
  files: View,
  states: Checked["states"],
  apexes: readonly string[],
  served: ServedNames,
  desired: DesiredState,
): string[] {
  const [oldZones, newZones] = states.map((state) =>
    apexes
      .toSorted()
      .flatMap((apex) => findZoneByApex(state, apex) ?? findZoneByApex(files.state, apex) ?? []),
  );
  return reviewZones({ zones: oldZones! }, { removed: [], put: newZones! }, served, desired);
}

/**
 * Adds placeholders for zones that the same transaction creates. Steering needs only their apex.
 */
function withNewZones(files: View, apexes: readonly string[]): View {
  const put = apexes
    .filter((apex) => findZoneByApex(files.state, apex) === undefined)
    .map((apex) => ({ apex, steered: [] }) as unknown as Zone);
  return { ...files, state: withZones(files.state, put) };
}

/**
 * Merges the edited rows into what will be served. An edit of the files can make resources held
 * (served from a copy, because a row needs them) or suspended (stored, but not served). A change by
 * API that would need this is refused.
 */
function mergeEdit(
  present: Present,
  files: View,
  { rows: edited, held }: Edit,
  changes: readonly ResourceChange[],
): Merged | Refused {
  const { merged, overrides, revision, context } = present;
  // In `edited` a null deletes a row; `with` takes undefined for that.
  const rows = merged.rows.with([...edited].map(([text, row]) => [text, row ?? undefined]));
  const suspended = new Map(merged.suspended);
  for (const text of edited.keys()) suspended.delete(text);

  const combined = combineView(files, withOverrides(files, rows, held), context, [
    ...edited.keys(),
  ]);
  if (combined.errors.length > 0) {
    // A value of the wrong shape gets 400, and any other error 422.
    const status = combined.errors.some(({ isShape }) => isShape) ? 400 : 422;
    const errors = combined.errors.map(({ path, detail }) => ({ field: pathText(path), detail }));
    const paths = combined.errors.map(({ path }) => path);
    const inUse = status === 422 ? refuseDeletionInUse(changes, combined.view, paths) : null;
    return inUse ?? refused(status, NOT_VALID, errors);
  }

  const next: Merged = { ...merged, ...combined, files, rows, held, suspended };
  if (held.size + suspended.size === 0) return next;

  // The change may end a conflict with the files, so everything is merged again. It is refused if
  // that suspends a row that was not suspended before.
  const writes = planSteeringWrites(
    overrides,
    new Map([...merged.updates, ...edited]),
    listWantedCopies(next),
  );
  const remerged = mergeSteering(files, applySteeringRows(overrides, writes), revision, context);
  const errors = [...remerged.suspended]
    .filter(([text]) => !suspended.has(text))
    .map(([text, { reason }]) => ({
      field: pathText(pathOfKey(resourceKeyFromText(text))),
      detail: reason,
    }));
  return errors.length === 0 ? remerged : refused(422, NOT_VALID, errors);
}

/** The most users of a resource that a refusal lists. */
const NAMED_MAX = 5;

/**
 * Explains the errors of a request that only deletes one resource: each is at a reference to it.
 * The general check would word them as for a file, such as `there is no POP "sin"`, which sounds as
 * if the deletion had the wrong id.
 */
function refuseDeletionInUse(
  changes: readonly ResourceChange[],
  after: View,
  errorPaths: readonly Path[],
): Refused | null {
  const [deleted, other] = changes;
  if (deleted === undefined || other !== undefined || findValueInView(after, deleted) !== null)
    return null;
  // Nothing refers to these kinds, so their errors have other causes.
  if (deleted.kind === "endpoints" || deleted.kind === "names") return null;

  const title = resourceText(deleted);
  const users = errorPaths.map((path) => {
    const user = resourceKeyFromPath(path);
    return user === null ? pathText(path) : resourceText(user);
  });
  const errors = errorPaths.map(pathText).map((field) => ({
    field,
    detail: `${field}: refers to the ${title}`,
  }));
  const named = listText([...new Set(users)], NAMED_MAX);
  const detail = `Cannot delete the ${title}: it is used by ${named}. Change or delete these first.`;
  return refused(422, detail, errors);
}

/**
 * Returns the merged state with only the zones that have steered names. A server may have a hundred
 * thousand others.
 */
export function extractSteeredState({ files, parts, steeredZones }: Merged): DesiredState {
  return { ...files.state, ...parts, zones: steeredZones };
}

/**
 * Lists the steered names that lose addresses. A name or type that the request itself removes is
 * not listed, because that is intended. `hadRecords` answers whether a name had address records
 * before it was steered; by default none had.
 */
export function listAddressLosses(
  core: CoreView,
  states: Checked["states"],
  hadRecords: Version["answerOf"] = () => false,
): readonly string[] {
  const [before, after] = states.map((state) => applyPeriods(state, Date.now()).state);
  // `answerOf` is asked about names that a version does not steer. Afterwards all of them count as
  // answered, so only names that are still steered can lose addresses.
  const losses = findLostAddresses(
    { state: before!, answerOf: hadRecords },
    { state: after!, answerOf: () => true },
    readPresentHealth(core),
  );
  return losses.map(({ text }) => text);
}
