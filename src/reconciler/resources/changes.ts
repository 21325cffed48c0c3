// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out changes of steering resources (POPs, pools, policies and so on) for the API.
 * `prepare` checks a change and builds its transaction, `change` also commits it, and `dryRun` only
 * reports its effects. The module is imported at the first change.
 */

import { createTurns } from "../../runtime/http/turns.ts";
import { isSame } from "../../state/merge/fields.ts";
import { type FormerResource, pendingEntry } from "../../state/store/history-rows.ts";
import { findValueInView } from "../../steering/resource/overlay/view.ts";
import { explainSteeringShortage } from "../desired/steering-budget.ts";
import type { Host } from "../service-host/service.ts";
import { addRolloutWarnings, warnOfFailedMaps } from "./change-warnings.ts";
import { commitChange, raiseSerials } from "./commit.ts";
import { prepareChange } from "./prepare.ts";
import type { Checked, Present } from "./present.ts";
import { listOrphans } from "./prune.ts";
import { readResource } from "./read.ts";
import { commitReplacing, describeReplacement, listReplacedRecords } from "./replace-records.ts";
import { NOT_COMBINED } from "./row-verdict.ts";
import { tryChange, withTriedProbes } from "./try-change.ts";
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
}

export function createChanges(host: Host, { present, nextRows }: ChangesOptions): Changes {
  const inTurn = createTurns();

  return {
    async prepare(changes, options) {
      const prepared = prepareTransaction(host, present(), changes, options);
      return "refusal" in prepared ? prepared : addRolloutWarnings(host, prepared.states, prepared);
    },
    // Changes run one at a time, because any two conflict in the store. The caller waits until its change is served,
    // but the next change only until this one is stored.
    change(changes, options) {
      const reply = Promise.withResolvers<Changed | Refused>();
      void inTurn("change", async () => {
        const { committed, finished } = startChange(host, present, changes, options);
        reply.resolve(finished);
        // A failure reaches the caller through `reply`.
        await Promise.race([committed, nextRows()]).catch(() => {});
      });
      return reply.promise;
    },
    async dryRun(changes, options) {
      let states: Checked["states"] | undefined;
      const result = await inTurn("dry run", async () => {
        // Takes in the newest rows, as a commit does by itself.
        host.store.poll();
        const prepared = prepareTransaction(host, present(), changes, options);
        if ("refusal" in prepared) return prepared;
        states = prepared.states;

        const replacedZones = options?.replacesRecords
          ? listReplacedRecords(host, changes, prepared)
          : [];
        const warnings = [...prepared.warnings, ...replacedZones.map(describeReplacement)];
        const checked = await addRolloutWarnings(host, prepared.states, { ...prepared, warnings });
        return tryChange(host, checked, options?.shownPolicy);
      });
      // The probes run outside the turn, so that an endpoint that does not answer delays no other
      // dry run.
      return "refusal" in result ? result : withTriedProbes(host, result, states!, options);
    },
  };
}

/** `finished` follows `committed`, once the warnings of a rollout are added and the serials are raised. */
function startChange(
  host: Host,
  present: ChangesOptions["present"],
  changes: readonly ResourceChange[],
  options?: ChangeOptions,
) {
  let lastStates: Checked["states"] | undefined;
  const prepareAttempt = () => {
    const prepared = prepareTransaction(host, present(), changes, options);
    if (!("refusal" in prepared)) lastStates = prepared.states;
    return prepared;
  };

  const commitAlone = () => commitChange(host, prepareAttempt, present);
  const committed = options?.replacesRecords
    ? commitReplacing(host, changes, prepareAttempt, commitAlone)
    : commitAlone();
  const finished = committed.then(async (result) => {
    if ("refusal" in result) return result;
    const warned = await addRolloutWarnings(host, lastStates!, result, { isCommitted: true });
    return raiseSerials(host, lastStates!, warned);
  });
  return { committed, finished };
}

/** Checks a change against the present state, and builds its transaction, with an entry for the history. */
function prepareTransaction(
  host: Host,
  current: Present | null,
  changes: readonly ResourceChange[],
  options: ChangeOptions = {},
): (Checked & PreparedChange) | Refused {
  if (current === null) return refused(503, `Nothing can be changed: ${NOT_COMBINED}.`);

  const refusesHarm = host.configuration.state.loaded.node.requireForce;
  const present = { ...current, expand: host.composer.preview, services: host.services };
  const checked = prepareWithOrphans(present, changes, { ...options, refusesHarm });
  if ("refusal" in checked) return checked;

  const memoryShortage = explainSteeringShortage(...checked.states);
  if (memoryShortage !== null)
    return refused(422, `Nothing has changed: to plan the policies, ${memoryShortage}.`);

  // A cluster applies the transaction only while the files that it was checked against are in force.
  const revision = host.data.node.cluster ? { revision: current.revision ?? 0 } : {};
  // An undo gets an entry even if it writes nothing else, because that entry marks the earlier change as undone.
  const needsHistory = checked.writes.length > 0 || options.author?.undoes !== undefined;
  const resources = listFormerResources(current, checked);
  const entry = { by: "", ...options.author, resources };
  const history = needsHistory ? [pendingEntry(entry)] : [];

  return {
    ...checked,
    warnings: [...checked.warnings, ...warnOfFailedMaps(host, checked)],
    writes: [...checked.writes, ...history],
    base: host.store.head().version,
    ...revision,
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

/** Returns the values before the change, which the history keeps for an undo. */
function listFormerResources({ merged }: Present, { resources }: Checked): FormerResource[] {
  return resources.map((after) => {
    const { kind, parent, id, value, note } = readResource(merged, after);
    const inFiles = findValueInView(merged.files, after);
    const etagAfter = after.value === null ? null : after.etag;
    // The merge with an earlier export needs `inFiles`, and takes `value` if it is absent.
    const ofFiles = !isSame(inFiles, value) && { inFiles };
    return { kind, parent, id, value, note, etag: etagAfter, ...ofFiles };
  });
}
