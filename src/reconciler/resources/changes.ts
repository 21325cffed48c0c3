// SPDX-License-Identifier: Apache-2.0
/** Makes or tries changes of steering resources. It is imported at the first one. */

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
import { resourceOf, zoneAt } from "../../steering/resource/changes.ts";
import { valueIn } from "../../steering/resource/overlay/view.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { namesAt } from "../../steering/resource/steered-names.ts";
import { explainSteeringShortage } from "../desired/steering-budget.ts";
import { reflattenedZones } from "../desired/wanted-transfers.ts";
import { impactService } from "../impact/service.ts";
import { reviewAliasesOfZones, reviewCnames } from "../live-review/aliases.ts";
import type { ChangedType } from "../live-review/rollout.ts";
import { steeredTypes } from "../review/addresses.ts";
import type { Host } from "../service-host/service.ts";
import { runTrial, trialJob } from "./dry-run.ts";
import { setsInTheWay } from "./fit.ts";
import { listFailures, NOT_COMBINED, readMapFailure } from "./lags.ts";
import { type Checked, type Present, prepareChange } from "./prepare.ts";
import { tryProbes } from "./probe-trial.ts";
import { listOrphans } from "./prune.ts";
import { resourceIn } from "./read.ts";
import {
  type Changed,
  type ChangeOptions,
  type DryRun,
  type PreparedChange,
  type Refused,
  type ResourceChange,
  refused,
} from "./types.ts";

type Method<T> = (
  changes: readonly ResourceChange[],
  options?: ChangeOptions,
) => Promise<T | Refused>;

export interface Changes {
  /** Commits nothing. The result is for `host.store.commit`, or for `also` of a change of a zone. */
  readonly prepare: Method<PreparedChange>;
  /** Resolves when the change is served. */
  readonly change: Method<Changed>;
  readonly dryRun: Method<DryRun>;
}

export interface ChangesOptions {
  /** Null if the configuration in force does not have the written form. */
  present(): Present | null;
  /** Resolves when the next rows of steering have come from the store. */
  nextRows(): Promise<void>;
  readonly stop: AbortSignal;
}

export function createChanges(host: Host, { present, nextRows, stop }: ChangesOptions): Changes {
  const { store, data } = host;
  const inTurn = createTurns();
  const prepare = (
    changes: readonly ResourceChange[],
    options: ChangeOptions = {},
  ): (Checked & PreparedChange) | Refused => {
    const now = present();
    if (now === null) return refused(503, `Nothing can be changed: ${NOT_COMBINED}.`);
    const refusesHarm = host.configuration.state.loaded.node.requireForce === true;
    const checked = prepareWithOrphans({ ...now, expand: host.composer.preview }, changes, {
      ...options,
      refusesHarm,
    });
    if ("refusal" in checked) return checked;
    const shortage = explainSteeringShortage(...checked.states);
    if (shortage !== null)
      return refused(422, `Nothing has changed: to plan the policies, ${shortage}.`);
    const revision = data.node.cluster ? { revision: now.revision ?? 0 } : {};
    const isKept = checked.writes.length > 0 || options.author?.undoes !== undefined;
    const { exportNumber = 0, exportPoint } = now.merged.files.state;
    const resources = formerResources(now, checked);
    const entry = { by: "", ...options.author, exportNumber, exportPoint, resources };
    const history = isKept ? [pendingEntry(entry)] : [];
    return {
      ...checked,
      warnings: [
        ...checked.warnings,
        ...warnOfFailedMaps(host, checked),
        // With `replacesRecords` the same transaction may give a name records.
        ...(options.replacesRecords ? [] : stranded(host, checked)),
      ],
      writes: [...checked.writes, ...history],
      base: store.head().version,
      ...revision,
    };
  };
  return {
    async prepare(changes, options) {
      const prepared = prepare(changes, options);
      return "refusal" in prepared ? prepared : withLostNames(host, prepared.states, prepared);
    },
    // Any two changes conflict, so each begins when the one before it is stored.
    change: (changes, options) =>
      new Promise((resolve) => {
        void inTurn("change", async () => {
          let states: Checked["states"] | undefined;
          const again = () => {
            const prepared = prepare(changes, options);
            if (!("refusal" in prepared)) states = prepared.states;
            return prepared;
          };
          const done = options?.replacesRecords
            ? commitReplacing(host, changes, again, () => commit(host, again, present))
            : commit(host, again, present);
          resolve(
            done.then(async (made) =>
              "refusal" in made
                ? made
                : raiseSerials(host, states!, await withLostNames(host, states!, made, true)),
            ),
          );
          await Promise.race([done, nextRows()]).catch(() => {});
        });
      }),
    async dryRun(changes, options) {
      let states: Checked["states"] | undefined;
      const tried = await inTurn("dry run", async () => {
        store.poll();
        const prepared = prepare(changes, options);
        if ("refusal" in prepared) return prepared;
        states = prepared.states;
        const deleted = options?.replacesRecords ? inTheWay(host, changes, prepared) : [];
        const warnings = [...prepared.warnings, ...deleted.map(describeReplacement)];
        const checked = await withLostNames(host, prepared.states, { ...prepared, warnings });
        return tryChange(host, checked, stop, options?.shownPolicy);
      });
      // Outside the turn, so that a silent machine does not hold up other previews.
      return "refusal" in tried ? tried : withTriedProbes(host, tried, states!, options);
    },
  };
}

function prepareWithOrphans(
  present: Present,
  changes: readonly ResourceChange[],
  options: ChangeOptions,
): Checked | Refused {
  if (!options.prunes) return prepareChange(present, changes, options);

  const alone = prepareChange(present, changes, { ...options, force: true });
  if ("refusal" in alone) return alone;

  const orphans = listOrphans(alone.states, changes, options.role ?? "operate");
  return prepareChange(present, [...changes, ...orphans], options);
}

async function withTriedProbes(
  { log, services }: Host,
  tried: DryRun,
  states: Checked["states"],
  { role = "operate", author }: ChangeOptions = {},
): Promise<DryRun> {
  const { probes, failing } = await tryProbes(states, role);
  const addresses = probes.flatMap(({ outcome, address }) =>
    outcome === "untried" ? [] : address,
  );
  if (addresses.length > 0) log.info({ by: author?.by, addresses }, "a dry run has sent probes");
  if (failing.size === 0) return probes.length === 0 ? tried : { ...tried, probes };

  // The first prediction took these machines for healthy.
  const { impact: _, ...rest } = tried;
  const predicted = await services.get(impactService).predict({ states, tried: failing });
  const warnings = [...new Set([...tried.warnings, ...predicted.warnings])];
  return { ...rest, ...predicted, warnings, probes };
}

/** Warns of the steered names that the zones of a staged revision have no place for. */
async function withLostNames<T extends Pick<Changed, "resources" | "warnings">>(
  { rollout }: Host,
  [, after]: Checked["states"],
  made: T,
  isMade = false,
): Promise<T> {
  const names = made.resources.filter(({ kind }) => kind === "names");
  const warnings = [...made.warnings];
  for (const [apex, own] of Map.groupBy(names, ({ parent }) => parent)) {
    const typesOf = (owner: string): ChangedType[] =>
      steeredTypes(zoneAt(after, apex), owner).map((type) => ({ owner, type, change: "steer" }));
    warnings.push(
      ...(await rollout.losses(apex, () => own.flatMap(({ id }) => typesOf(id)), isMade)),
    );
  }
  return { ...made, warnings };
}

/** Such a policy is served, but a map that has never had its database puts all clients into one region. */
function warnOfFailedMaps({ loop }: Host, { resources, states: [, after] }: Checked): string[] {
  const changed = (kind: string) =>
    new Set(resources.filter((one) => one.kind === kind).map(({ id }) => id));
  const [policies, maps] = [changed("policies"), changed("maps")];

  return [...policies].sort().flatMap((id) => {
    const map = resourceOf(after.policies, id)?.map;
    // The same change may repair the map.
    if (map === undefined || maps.has(map)) return [];
    const reason = readMapFailure(loop.serving.ofMap(map));
    if (reason === null) return [];
    return `the policy ${id} uses the map ${map}, so clients may get a distant POP until this is corrected: ${reason}`;
  });
}

function stranded(
  host: Host,
  { states: [before], steered: changed, resources }: Checked,
): string[] {
  const put = [...changed].flatMap(([apex, steered]) => {
    const zone = zoneAt(before, apex);
    return zone ? { ...zone, steered } : [];
  });
  const owners = resources.filter(({ kind }) => kind === "names").map(({ id }) => id);
  return [
    ...reviewAliasesOfZones(host, before, { removed: [], put }),
    ...reviewCnames(host.memory, host.loop.core.desired, put, owners),
  ];
}

function formerResources({ merged }: Present, { resources }: Checked): FormerResource[] {
  return resources.map((after) => {
    const { kind, parent, id, value, note } = resourceIn(merged, after);
    const inFiles = valueIn(merged.files, after);
    const etag = after.value === null ? null : after.etag;
    return { kind, parent, id, value, note, etag, ...(!isSame(inFiles, value) && { inFiles }) };
  });
}

async function tryChange(
  { configuration, entries, services }: Host,
  { resources, warnings, states }: Checked,
  stop: AbortSignal,
  shownPolicy: string | undefined,
): Promise<DryRun | Refused> {
  const job = trialJob(configuration.state.loaded.node, states);
  const predicting = services.get(impactService).predict({ states });
  // Each of the two has a thread, with a copy of the maps.
  if (isMemoryTight()) await predicting;
  const [predicted, report] = await Promise.all([
    predicting,
    job && runTrial(entries.trial, { ...job, shownPolicy }, stop),
  ]);
  if (report !== null && "error" in report) {
    return refused(503, `The dry run failed: ${report.error}.`);
  }
  const rest = job?.leftOut ? [`${job.leftOut} more names were not compared`] : [];
  return {
    ...predicted,
    resources,
    warnings: [...warnings, ...rest, ...predicted.warnings],
    report,
  };
}

type Prepare = () => PreparedChange | Refused;

async function commit(
  host: Host,
  prepare: Prepare,
  present: ChangesOptions["present"],
): Promise<Changed | Refused> {
  const { store, data } = host;
  let last: PreparedChange | undefined;
  let repeated: readonly Row[] = [];
  const result = await store.commit<Refused | null>(() => {
    const prepared = prepare();
    if ("refusal" in prepared) return { declined: prepared };
    last = prepared;
    const { reads, revision } = prepared;
    const writes = withHistory(store.reader, `${data.node.name} steering`, prepared.writes);
    const scope = STEERING_SCOPE;
    repeated =
      writes.length > 0
        ? []
        : prepared.keys.flatMap((key) => store.reader.get({ scope, key }) ?? []);
    if (writes.length > 0)
      return { transaction: { reads, writes, ...(revision !== undefined && { revision }) } };
    // Writing the rows again would make them newer than an export that has them.
    const version = repeated.reduce((latest, row) => Math.max(latest, row.version), 0);
    return version === 0 ? { declined: null } : { repeats: { version, scopes: [scope] } };
  });
  if (result.kind === "unavailable") return refused(503, `The change failed: ${result.reason}.`);
  if (result.kind === "declined" && result.value !== null) return result.value;
  const { resources, warnings } = last!;
  const reported = result.kind === "done" ? result.unserved : [];
  const unserved = repeated.length > 0 ? unservedOf(host, present(), repeated, reported) : reported;
  return { resources, warnings, unserved };
}

/**
 * Of rows that were stored earlier. Servers report only their latest failure, which may be that of other rows, so
 * this server judges what all have in common.
 */
function unservedOf(
  { data, loop }: Host,
  now: Present | null,
  rows: readonly Row[],
  reported: readonly Unserved[],
): readonly Unserved[] {
  const failuresOf = (keys: Iterable<string>): readonly string[] =>
    listFailures(now?.merged ?? null, new Set(keys), loop.serving);
  const [reason] = failuresOf(rows.map(({ key }) => key));
  if (reason !== undefined) return [{ name: data.node.name, reason, isAbsent: false }];
  if (reported.every(({ isAbsent }) => isAbsent)) return reported;
  const ofOthers = new Set(failuresOf(now!.overrides.rows.keys()));
  return reported.filter((one) => !ofOthers.has(one.reason));
}

/**
 * Secondaries that get steered names flattened transfer a zone only for a newer serial. It rises when
 * all servers have the new steering, so that none sends the old records with it.
 */
async function raiseSerials(
  { loop, transfer }: Host,
  states: Checked["states"],
  made: Changed,
): Promise<Changed> {
  const raise = async (apex: string): Promise<readonly string[]> => {
    const serialAbove = loop.signing.sourceSerial(apex);
    if (serialAbove === null) return [];
    const change = { serial: null, sets: [], records: [], by: "API", serialAbove };
    const { outcome, isSaved, reason } = await transfer.change(apex, change);
    if (outcome === "done" || isSaved) return [];
    return [
      `the serial of ${apex} could not be raised, so secondaries get this change only with its next serial: ${reason}`,
    ];
  };
  const warnings = await Promise.all(reflattenedZones(...states).map(raise));
  return { ...made, warnings: [...made.warnings, ...warnings.flat()] };
}

/** Of a change that conflicts with others each time. */
const TRIES_MAX = 20;

/** Deletes the records that are in the way in the same transaction, so the name never lacks an answer. */
async function commitReplacing(
  host: Host,
  changes: readonly ResourceChange[],
  prepare: Prepare,
  commitAlone: () => Promise<Changed | Refused>,
): Promise<Changed | Refused> {
  for await (const _ of attempts({ count: TRIES_MAX })) {
    host.store.poll();
    const prepared = prepare();
    if ("refusal" in prepared) return prepared;
    const { base, reads, writes, resources, warnings } = prepared;
    const zones = inTheWay(host, changes, prepared);
    const covered = zones.filter(({ isCovered }) => isCovered).map(describeReplacement);
    const [zone, other] = zones.filter(({ isCovered }) => !isCovered);
    if (zone === undefined) {
      const made = await commitAlone();
      return "refusal" in made ? made : { ...made, warnings: [...made.warnings, ...covered] };
    }
    if (other !== undefined)
      return replaceRefusal("One change can replace records of one zone only.");
    const { apex, steered, sets } = zone;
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

/** For each zone with records that the steered names replace. On a secondary they are covered, and not deleted. */
function inTheWay(
  { memory, loop }: Host,
  changes: readonly ResourceChange[],
  prepared: PreparedChange,
) {
  const owners = new Set(changes.flatMap(({ kind, id }) => (kind === "names" ? id : [])));
  return [...prepared.steered].flatMap(([apex, steered]) => {
    const own = [...owners].flatMap((owner) => namesAt(steered, owner));
    const sets = setsInTheWay(memory, apex, own);
    const zone = zoneAt(loop.core.desired, apex);
    const isCovered = zone !== undefined && isSecondary(zone);
    // Only a primary follows an ALIAS, so on a secondary it is in nobody's way.
    const replaced = isCovered ? sets.filter(({ type }) => type !== Type.ALIAS) : sets;
    return replaced.length === 0 ? [] : { apex, steered, sets: replaced, isCovered };
  });
}

const NAMED_MAX = 10;

function describeReplacement(zone: { sets: readonly RRset[]; isCovered: boolean }): string {
  const records = listText(zone.sets.map(rrsetText), NAMED_MAX);
  return zone.isCovered
    ? `steering answers in place of these records of the primary: ${records}`
    : `these records are deleted: ${records}`;
}

const replaceRefusal = (detail: string): Refused =>
  refused(422, detail, [{ field: "replace", detail }]);
