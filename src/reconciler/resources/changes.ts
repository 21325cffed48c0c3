// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out changes of steering resources (POPs, pools, policies and so on) for the API.
 * `prepare` checks a change and builds its transaction, `change` also commits it, and `dryRun` only
 * reports its effects. The module is imported at the first change. In a cluster, a *rollout* serves
 * a new revision of the files, the *staged* one, to a part of the clients.
 */

import { listText } from "../../base/common/list-text.ts";
import { attempts } from "../../base/system/attempts.ts";
import { isMemoryTight } from "../../base/system/heap.ts";
import { Type } from "../../dns/protocol/iana.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import { rrsetText } from "../../state/merge/records/judge.ts";
import { isSame } from "../../state/merge/steering/three-way.ts";
import { type FormerResource, pendingEntry, withHistory } from "../../state/store/history-rows.ts";
import type { Unserved } from "../../state/store/progress.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import type { Row } from "../../state/store/transaction.ts";
import { findResource, findZoneByApex } from "../../steering/resource/changes.ts";
import { findValueInView } from "../../steering/resource/overlay/view.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { findSteeredRows } from "../../steering/resource/steered-names.ts";
import { explainSteeringShortage } from "../desired/steering-budget.ts";
import { listReflattenedZones } from "../desired/wanted-transfers.ts";
import { impactService } from "../impact/service.ts";
import { reviewAliasesOfZones, reviewCnames } from "../live-review/aliases.ts";
import type { ChangedType } from "../live-review/rollout.ts";
import { listSteeredTypesAt } from "../review/addresses.ts";
import type { Host } from "../service-host/service.ts";
import { createTrialJob, runTrial } from "./dry-run.ts";
import { listReplacedRRsets } from "./fit.ts";
import { listFailures, NOT_COMBINED, readMapFailure } from "./lags.ts";
import { type Checked, type Present, prepareChange } from "./prepare.ts";
import { tryProbes } from "./probe-trial.ts";
import { listOrphans } from "./prune.ts";
import { readResource } from "./read.ts";
import {
  type Changed,
  type ChangeOptions,
  type DryRun,
  type PreparedChange,
  type Refused,
  type ResourceChange,
  refused,
} from "./types.ts";

type ChangeMethod<T> = (
  changes: readonly ResourceChange[],
  options?: ChangeOptions,
) => Promise<T | Refused>;

export interface Changes {
  /**
   * Commits nothing. The caller passes the result to `host.store.commit`, or adds it to a change of
   * a zone (in its field `also`), so that both are stored together.
   */
  readonly prepare: ChangeMethod<PreparedChange>;
  /** Resolves when the change is served. */
  readonly change: ChangeMethod<Changed>;
  readonly dryRun: ChangeMethod<DryRun>;
}

export interface ChangesOptions {
  /**
   * Returns the state that a change is checked against. Null if the stored rows cannot be read, or
   * if the resources are not known as the files spell them.
   */
  present(): Present | null;
  /** Resolves when the store next delivers steering rows. */
  nextRows(): Promise<void>;
  /** Aborted when the server stops. It ends the thread of a dry run. */
  readonly stop: AbortSignal;
}

export function createChanges(host: Host, { present, nextRows, stop }: ChangesOptions): Changes {
  const { store, data } = host;
  // `inTurn(name, work)` runs the work of one name one at a time, in order.
  const inTurn = createTurns();

  // Checks a change against the present state. The result has `states` (before and after), and the
  // reads and writes of the transaction, including an entry for the history.
  const prepare = (
    changes: readonly ResourceChange[],
    options: ChangeOptions = {},
  ): (Checked & PreparedChange) | Refused => {
    const current = present();
    if (current === null) return refused(503, `Nothing can be changed: ${NOT_COMBINED}.`);

    const refusesHarm = host.configuration.state.loaded.node.requireForce === true;
    const checked = prepareWithOrphans({ ...current, expand: host.composer.preview }, changes, {
      ...options,
      refusesHarm,
    });
    if ("refusal" in checked) return checked;

    // Null if the memory suffices to plan the policies after the change.
    const shortage = explainSteeringShortage(...checked.states);
    if (shortage !== null)
      return refused(422, `Nothing has changed: to plan the policies, ${shortage}.`);

    const revision = data.node.cluster ? { revision: current.revision ?? 0 } : {};
    // An undo gets an entry in the history even if it writes nothing else.
    const needsHistory = checked.writes.length > 0 || options.author?.undoes !== undefined;
    // An export writes the served configuration as new files. The history notes from which export
    // the files in force come.
    const { exportNumber = 0, exportPoint } = current.merged.files.state;
    const resources = listFormerResources(current, checked);
    const entry = { by: "", ...options.author, exportNumber, exportPoint, resources };
    const history = needsHistory ? [pendingEntry(entry)] : [];

    return {
      ...checked,
      warnings: [
        ...checked.warnings,
        ...warnOfFailedMaps(host, checked),
        // With `replacesRecords` the same transaction may give a name records.
        ...(options.replacesRecords ? [] : warnOfLostTargets(host, checked)),
      ],
      writes: [...checked.writes, ...history],
      base: store.head().version,
      ...revision,
    };
  };

  return {
    async prepare(changes, options) {
      const prepared = prepare(changes, options);
      return "refusal" in prepared ? prepared : addRolloutWarnings(host, prepared.states, prepared);
    },
    // Changes run one at a time, because any two conflict in the store. Each is committed, gets the
    // warnings of a rollout, and then raises serials. The caller waits for all of that. The next
    // change waits only until this one is stored.
    change: (changes, options) =>
      new Promise((resolve) => {
        void inTurn("change", async () => {
          // The states before and after the change, from the last attempt.
          let states: Checked["states"] | undefined;
          const prepareAgain = () => {
            const prepared = prepare(changes, options);
            if (!("refusal" in prepared)) states = prepared.states;
            return prepared;
          };

          const committing = options?.replacesRecords
            ? commitReplacing(host, changes, prepareAgain, () =>
                commitChange(host, prepareAgain, present),
              )
            : commitChange(host, prepareAgain, present);
          // `committing` resolves once the change is served. The `true` below is `isCommitted`.
          resolve(
            committing.then(async (result) =>
              "refusal" in result
                ? result
                : raiseSerials(
                    host,
                    states!,
                    await addRolloutWarnings(host, states!, result, true),
                  ),
            ),
          );

          // The next change may begin as soon as the store delivers rows, or the commit ends. A
          // failure is ignored here, because it reaches the caller through `resolve`.
          await Promise.race([committing, nextRows()]).catch(() => {});
        });
      }),
    async dryRun(changes, options) {
      let states: Checked["states"] | undefined;
      const result = await inTurn("dry run", async () => {
        // Takes in the latest rows of the store first.
        store.poll();
        const prepared = prepare(changes, options);
        if ("refusal" in prepared) return prepared;
        states = prepared.states;

        const replacedZones = options?.replacesRecords
          ? listReplacedRecords(host, changes, prepared)
          : [];
        const warnings = [...prepared.warnings, ...replacedZones.map(describeReplacement)];
        const checked = await addRolloutWarnings(host, prepared.states, { ...prepared, warnings });
        return tryChange(host, checked, stop, options?.shownPolicy);
      });
      // The probes run outside the turn, so that an endpoint that does not answer delays no other
      // dry run.
      return "refusal" in result ? result : withTriedProbes(host, result, states!, options);
    },
  };
}

/**
 * With `prunes`, a first pass finds the resources that the change leaves unused, and a second one
 * deletes them too.
 */
function prepareWithOrphans(
  present: Present,
  changes: readonly ResourceChange[],
  options: ChangeOptions,
): Checked | Refused {
  if (!options.prunes) return prepareChange(present, changes, options);

  // The first pass is forced, because only the second one decides whether harm refuses the change.
  const unpruned = prepareChange(present, changes, { ...options, force: true });
  if ("refusal" in unpruned) return unpruned;

  const orphans = listOrphans(unpruned.states, changes, options.role ?? "operate");
  return prepareChange(present, [...changes, ...orphans], options);
}

/** Sends the new probes of a change once, and adds their results to the dry run. */
async function withTriedProbes(
  { log, services }: Host,
  dryRun: DryRun,
  states: Checked["states"],
  { role = "operate", author }: ChangeOptions = {},
): Promise<DryRun> {
  const { probes, failing } = await tryProbes(states, role);
  const addresses = probes.flatMap(({ outcome, address }) =>
    outcome === "untried" ? [] : address,
  );
  if (addresses.length > 0) log.info({ by: author?.by, addresses }, "a dry run has sent probes");
  if (failing.size === 0) return probes.length === 0 ? dryRun : { ...dryRun, probes };

  // The first prediction assumed that these endpoints are healthy, so it is repeated. Its `impact`
  // is dropped, because the new prediction may have none.
  const { impact: _, ...rest } = dryRun;
  const predicted = await services.get(impactService).predict({ states, tried: failing });
  const warnings = [...new Set([...dryRun.warnings, ...predicted.warnings])];
  return { ...rest, ...predicted, warnings, probes };
}

/**
 * Adds warnings for the steered names that the staged revision will not serve. `isCommitted` is
 * false for a change that is only prepared.
 */
async function addRolloutWarnings<T extends Pick<Changed, "resources" | "warnings">>(
  { rollout }: Host,
  [, after]: Checked["states"],
  result: T,
  isCommitted = false,
): Promise<T> {
  const names = result.resources.filter(({ kind }) => kind === "names");
  const warnings = [...result.warnings];
  for (const [apex, zoneNames] of Map.groupBy(names, ({ parent }) => parent)) {
    const listSteeredTypes = (owner: string): ChangedType[] =>
      listSteeredTypesAt(findZoneByApex(after, apex), owner).map((type) => ({
        owner,
        type,
        change: "steer",
      }));
    warnings.push(
      ...(await rollout.losses(
        apex,
        () => zoneNames.flatMap(({ id }) => listSteeredTypes(id)),
        isCommitted,
      )),
    );
  }
  return { ...result, warnings };
}

/**
 * Warns of changed policies whose map has failed to compile. Such a policy is served, but a map
 * that has never had its database puts all clients into one region.
 */
function warnOfFailedMaps({ loop }: Host, { resources, states: [, after] }: Checked): string[] {
  const listChangedIds = (kind: string) =>
    new Set(resources.filter((resource) => resource.kind === kind).map(({ id }) => id));
  const [policies, maps] = [listChangedIds("policies"), listChangedIds("maps")];

  return [...policies].sort().flatMap((id) => {
    const map = findResource(after.policies, id)?.map;
    // The same change may repair the map.
    if (map === undefined || maps.has(map)) return [];
    const reason = readMapFailure(loop.serving.ofMap(map));
    if (reason === null) return [];
    return `the policy ${id} uses the map ${map}, so clients may get a distant POP until this is corrected: ${reason}`;
  });
}

/** Warns of ALIAS and CNAME records that point to steered names which the change removes. */
function warnOfLostTargets(
  host: Host,
  { states: [before], steered: changed, resources }: Checked,
): string[] {
  // The zones whose steered names change, each with its new names.
  const changedZones = [...changed].flatMap(([apex, steered]) => {
    const zone = findZoneByApex(before, apex);
    return zone ? { ...zone, steered } : [];
  });
  const owners = resources.filter(({ kind }) => kind === "names").map(({ id }) => id);
  return [
    ...reviewAliasesOfZones(host, before, { removed: [], put: changedZones }),
    ...reviewCnames(host.memory, host.loop.core.desired, changedZones, owners),
  ];
}

/** Returns the values before the change, which the history keeps for an undo. */
function listFormerResources({ merged }: Present, { resources }: Checked): FormerResource[] {
  return resources.map((after) => {
    const { kind, parent, id, value, note } = readResource(merged, after);
    const inFiles = findValueInView(merged.files, after);
    // The ETag is that of the value after the change, or null after a deletion. `inFiles` is kept
    // only if the files differ from the former value.
    const etag = after.value === null ? null : after.etag;
    return { kind, parent, id, value, note, etag, ...(!isSame(inFiles, value) && { inFiles }) };
  });
}

/**
 * Runs the two comparisons of a dry run: the impact on traffic, and the answers that clients get.
 */
async function tryChange(
  { configuration, entries, services }: Host,
  { resources, warnings, states }: Checked,
  stop: AbortSignal,
  shownPolicy: string | undefined,
): Promise<DryRun | Refused> {
  // Null if the change affects no steered name. There is no report then.
  const job = createTrialJob(configuration.state.loaded.node, states);
  const predicting = services.get(impactService).predict({ states });
  // Each comparison has a thread with its own copy of the maps. If memory is tight, they run one
  // after the other.
  if (isMemoryTight()) await predicting;
  const [predicted, report] = await Promise.all([
    predicting,
    job && runTrial(entries.trial, { ...job, shownPolicy }, stop),
  ]);
  if (report !== null && "error" in report) {
    return refused(503, `The dry run failed: ${report.error}.`);
  }
  const omittedWarnings = job?.leftOut ? [`${job.leftOut} more names were not compared`] : [];
  return {
    ...predicted,
    resources,
    warnings: [...warnings, ...omittedWarnings, ...predicted.warnings],
    report,
  };
}

type Prepare = () => PreparedChange | Refused;

/**
 * Commits a change and waits until it is served. The store calls `prepare` again after each
 * conflict.
 */
async function commitChange(
  host: Host,
  prepare: Prepare,
  present: ChangesOptions["present"],
): Promise<Changed | Refused> {
  const { store, data } = host;
  let lastPrepared: PreparedChange | undefined;
  // If the change writes nothing, these are the stored rows that it repeats. The reply reports
  // whether they are served.
  let unchangedRows: readonly Row[] = [];

  // An attempt has four possible results: a refusal, a transaction, `repeats` (nothing to write,
  // but wait until these stored rows are served), or `declined: null` (nothing to write or to wait
  // for).
  const result = await store.commit<Refused | null>(() => {
    const prepared = prepare();
    if ("refusal" in prepared) return { declined: prepared };
    lastPrepared = prepared;

    const { reads, revision } = prepared;
    const writes = withHistory(store.reader, `${data.node.name} steering`, prepared.writes);
    const scope = STEERING_SCOPE;
    unchangedRows =
      writes.length > 0
        ? []
        : prepared.keys.flatMap((key) => store.reader.get({ scope, key }) ?? []);
    if (writes.length > 0)
      return { transaction: { reads, writes, ...(revision !== undefined && { revision }) } };
    // Nothing is written, and the caller waits for the newest of these rows instead. Writing them
    // again would make them newer than an export that has them. Version 0 means that there is no
    // such row.
    const version = unchangedRows.reduce((latest, row) => Math.max(latest, row.version), 0);
    return version === 0 ? { declined: null } : { repeats: { version, scopes: [scope] } };
  });

  if (result.kind === "unavailable") return refused(503, `The change failed: ${result.reason}.`);
  if (result.kind === "declined" && result.value !== null) return result.value;

  const { resources, warnings } = lastPrepared!;
  // The servers that do not serve the change, by their own reports.
  const reported = result.kind === "done" ? result.unserved : [];
  const unserved =
    unchangedRows.length > 0
      ? listUnservedForRepeat(host, present(), unchangedRows, reported)
      : reported;
  return { resources, warnings, unserved };
}

/**
 * For a change that only repeats stored `rows`: lists the servers that do not serve them. Servers
 * report only their latest failure, which may belong to other rows. So this server checks the rows
 * itself. If they fail here, this server alone is listed. Otherwise the result is `reported`,
 * without the failures of other rows.
 */
function listUnservedForRepeat(
  { data, loop }: Host,
  current: Present | null,
  rows: readonly Row[],
  reported: readonly Unserved[],
): readonly Unserved[] {
  const listRowFailures = (keys: Iterable<string>): readonly string[] =>
    listFailures(current?.merged ?? null, new Set(keys), loop.serving);

  const [reason] = listRowFailures(rows.map(({ key }) => key));
  if (reason !== undefined) return [{ name: data.node.name, reason, isAbsent: false }];
  // Servers that are absent have reported no failure, so there is nothing to filter.
  if (reported.every(({ isAbsent }) => isAbsent)) return reported;

  // A server that only reports the failure of other rows does serve these, so it is left out.
  const failuresOfOtherRows = new Set(listRowFailures(current!.overrides.rows.keys()));
  return reported.filter((server) => !failuresOfOtherRows.has(server.reason));
}

/**
 * Raises the serial of each zone whose secondaries get steered names as plain records, since they
 * transfer only for a newer serial. It runs once all servers have the new steering, so that none
 * sends the old records with the new serial.
 */
async function raiseSerials(
  { loop, transfer }: Host,
  states: Checked["states"],
  result: Changed,
): Promise<Changed> {
  const raise = async (apex: string): Promise<readonly string[]> => {
    const serialAbove = loop.signing.sourceSerial(apex);
    if (serialAbove === null) return [];
    // An empty change of the zone, which only raises its serial above the served one.
    const change = { serial: null, sets: [], records: [], by: "API", serialAbove };
    // `isSaved` means that the change is stored, even if it is not served everywhere yet.
    const { outcome, isSaved, reason } = await transfer.change(apex, change);
    if (outcome === "done" || isSaved) return [];
    return [
      `the serial of ${apex} could not be raised, so secondaries get this change only with its next serial: ${reason}`,
    ];
  };
  const warnings = await Promise.all(listReflattenedZones(...states).map(raise));
  return { ...result, warnings: [...result.warnings, ...warnings.flat()] };
}

/** How often a change is tried if it keeps conflicting with others. */
const TRIES_MAX = 20;

/**
 * Commits a change whose steered names replace records. The records are deleted in the same
 * transaction, so the name never lacks an answer.
 */
async function commitReplacing(
  host: Host,
  changes: readonly ResourceChange[],
  prepare: Prepare,
  commitAlone: () => Promise<Changed | Refused>,
): Promise<Changed | Refused> {
  // Without records to delete, the change is committed alone. Otherwise it becomes part (`also`) of
  // a change of that zone. After a conflict, the loop tries again.
  for await (const _ of attempts({ count: TRIES_MAX })) {
    host.store.poll();
    const prepared = prepare();
    if ("refusal" in prepared) return prepared;

    const { base, reads, writes, resources, warnings } = prepared;
    const zones = listReplacedRecords(host, changes, prepared);
    // Covered records are on a secondary. Steering hides them, so they need no deletion.
    const covered = zones.filter(({ isCovered }) => isCovered).map(describeReplacement);
    const [zone, secondZone] = zones.filter(({ isCovered }) => !isCovered);
    if (zone === undefined) {
      const result = await commitAlone();
      return "refusal" in result
        ? result
        : { ...result, warnings: [...result.warnings, ...covered] };
    }

    if (secondZone !== undefined)
      return replaceRefusal("One change can replace records of one zone only.");

    const { apex, steered, sets } = zone;
    // `sets` has the RRsets to delete, which have no RDATA. `steered` has the zone's new steered
    // names.
    const change = {
      steered,
      sets,
      serial: null,
      records: [],
      by: "API",
      author: { by: "" },
      also: { base, reads, writes },
    };

    const { outcome, reason, isSaved, unserved = [] } = await host.transfer.change(apex, change);
    // The change also succeeds if it is stored, and only some servers do not serve it yet.
    if (outcome === "done" || (isSaved && unserved.length > 0))
      return {
        resources,
        warnings: [...warnings, ...covered, describeReplacement(zone)],
        unserved,
      };
    if (outcome === "refused") return replaceRefusal(`The records cannot be replaced: ${reason}.`);
    if (outcome === "unavailable") return refused(503, `The change failed: ${reason}.`);
  }
  return refused(503, "Too many concurrent changes: try again.");
}

/**
 * Lists, for each zone, the RRsets that the steered names replace. On a secondary they are only
 * covered (hidden), and not deleted.
 */
function listReplacedRecords(
  { memory, loop }: Host,
  changes: readonly ResourceChange[],
  prepared: PreparedChange,
) {
  const owners = new Set(changes.flatMap(({ kind, id }) => (kind === "names" ? id : [])));
  return [...prepared.steered].flatMap(([apex, steered]) => {
    const steeredNames = [...owners].flatMap((owner) => findSteeredRows(steered, owner));
    const sets = listReplacedRRsets(memory, apex, steeredNames);
    const zone = findZoneByApex(loop.core.desired, apex);
    const isCovered = zone !== undefined && isSecondary(zone);
    // Only a primary resolves an ALIAS, so on a secondary it does not conflict with steering.
    const replaced = isCovered ? sets.filter(({ type }) => type !== Type.ALIAS) : sets;
    return replaced.length === 0 ? [] : { apex, steered, sets: replaced, isCovered };
  });
}

/** The most RRsets that a warning lists. */
const NAMED_MAX = 10;

function describeReplacement(zone: { sets: readonly RRset[]; isCovered: boolean }): string {
  const records = listText(zone.sets.map(rrsetText), NAMED_MAX);
  return zone.isCovered
    ? `steering answers in place of these records of the primary: ${records}`
    : `these records are deleted: ${records}`;
}

const replaceRefusal = (detail: string): Refused =>
  refused(422, detail, [{ field: "replace", detail }]);
