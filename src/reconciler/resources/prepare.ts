// SPDX-License-Identifier: Apache-2.0
/**
 * Validates a change of steering resources, and builds its transaction for the store. The change is
 * merged with the files and the stored rows. The result is then checked for permissions, errors,
 * room in the table, and harm to clients. Nothing is written here.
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

  const next =
    refuseFiles([files, merged.view], edit.rows) ?? mergeEdit(present, files, edit, changes);
  if ("refusal" in next) return next;

  // The steering before and after, as it is written. `states` below also has the endpoints from
  // outside.
  const written = [extractSteeredState(merged), extractSteeredState(next)] as const;
  const forbidden = refuseRequests(options.role ?? "operate", ...written);
  if (forbidden !== null) return forbidden;

  const { expand = (state) => state } = present;
  const states = [expand(written[0]), expand(written[1])] as const;
  const names = changes.filter(({ kind }) => kind === "names");
  const unfit = refuseUncompilable(present, states, names, options);
  if (unfit !== null) return unfit;

  const served = readServedNames(present.memory);
  const apexes = [...new Set(names.map(({ parent }) => parent))];
  const existingApexes = apexes.filter((apex) => !options.newZones?.includes(apex));
  // Two kinds of damage are told apart. `lost` has the steered names that lose addresses, which
  // always needs `force`. `harms` has all others.
  const harms = listZoneHarms(files, states, existingApexes, served, core.desired);
  const lost = listAddressLosses(core, states, served.hasAddress);
  // If the same transaction also sets records, the table does not show what these names will have.
  if (names.length > 0 && !options.setsRecords) {
    const indirect = listIndirectLosses(core, states, served, !!options.replacesRecords);
    harms.push(...indirect.filter((loss) => !lost.includes(loss)));
  }
  const unforced = refuseWithoutForce(lost, harms, options);
  if (unforced !== null) return unforced;

  // The transaction also carries the updates of rows that the merge with the files has asked for.
  const rows = new Map([...merged.updates, ...edit.rows]);
  // The rows of the names' zones count as read, so that the transaction conflicts with a deletion
  // of such a zone. Otherwise the deleted zone would keep its names.
  const zones = apexes.map((key): Range => ({ scope: "zones", key }));
  const writes = planSteeringWrites(overrides, rows, listWantedCopies(next));
  const oldWarnings = new Set(merged.warnings.map(({ detail }) => detail));
  return {
    states,
    reads: [{ scope: STEERING_SCOPE, prefix: "" }, ...zones],
    writes,
    steered: new Map(apexes.map((apex) => [apex, findZoneByApex(states[1], apex)?.steered ?? []])),
    keys: [...edit.rows.keys()],
    resources: changes.map((key) => readResource(next, key)),
    warnings: [
      ...lost,
      ...harms,
      ...warnOfForcedStates(written, core.forced),
      ...warnOfRolloutLosses(present, changes, next, rows),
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

/** Lost addresses always need `force`. Other harms need it only with `refusesHarm`. */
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
 * Merges the rows with the staged revision, and warns of each change that would be lost once that
 * revision is in force. `rows` are the rows to be written.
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
 * Lists the names that lose addresses because their steering is removed, or replaces a CNAME, ALIAS
 * or wildcard. These count as ordinary harms, which need `force` only with `refusesHarm`.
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
  // A zone that has lost its last steered name is in the first state only.
  const findNewSteering = (apex: string) =>
    findZoneByApex(newState, apex) ?? (findZoneByApex(oldState, apex) && { steered: [] });

  // A name whose chain could not be followed before the change counts as unknown, and so loses
  // nothing. After the change, the chain of a replaced name ends without records.
  const before = {
    state: oldState,
    recordTypes: (owner: string) =>
      "unknown" in served.endOf(owner) ? null : served.recordTypes(owner),
    endOf: served.endOf,
  };
  const after = {
    state: newState,
    recordTypes: served.recordTypes,
    endOf: (owner: string) =>
      isReplaced(owner) ? { types: [] } : served.endOf(owner, findNewSteering),
  };
  return reviewAddresses(before, after, readPresentHealth(core), Date.now());
}

/**
 * Reviews the zones whose steered names change. A zone that a state lacks has no steered names in
 * it, and is taken from the files.
 */
function listZoneHarms(
  files: View,
  states: Checked["states"],
  apexes: readonly string[],
  served: ServedNames,
  desired: DesiredState,
): string[] {
  const [zones, put] = states.map((state) =>
    apexes
      .toSorted()
      .flatMap((apex) => findZoneByApex(state, apex) ?? findZoneByApex(files.state, apex) ?? []),
  );
  return reviewZones({ zones: zones! }, { removed: [], put: put! }, served, desired);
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
 * not listed, because that is intended.
 */
export function listAddressLosses(
  core: CoreView,
  states: Checked["states"],
  hadRecords: Version["answerOf"] = () => false,
): readonly string[] {
  const [before, after] = states.map((state) => applyPeriods(state, Date.now()).state);
  // A name without steering counts as answered afterwards, so only names that are still steered can
  // lose addresses.
  const losses = findLostAddresses(
    { state: before!, answerOf: hadRecords },
    { state: after!, answerOf: () => true },
    readPresentHealth(core),
  );
  return losses.map(({ text }) => text);
}
