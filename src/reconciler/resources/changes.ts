// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out changes of steering resources (POPs, pools, policies and so on) for the API.
 * `prepare` checks a change and builds its transaction, `change` also commits it, and `dryRun` only
 * reports its effects. The module is imported at the first change. In a cluster, a *rollout* serves
 * a new revision of the files, the *staged* one, to a part of the clients.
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

    const refusesHarm = host.configuration.state.loaded.node.requireForce;
    const checked = prepareWithOrphans(
      { ...current, expand: host.composer.preview, services: host.services },
      changes,
      {
        ...options,
        refusesHarm,
      },
    );
    if ("refusal" in checked) return checked;

    const shortage = explainSteeringShortage(...checked.states);
    if (shortage !== null)
      return refused(422, `Nothing has changed: to plan the policies, ${shortage}.`);

    const revision = data.node.cluster ? { revision: current.revision ?? 0 } : {};
    // An undo gets an entry in the history even if it writes nothing else.
    const needsHistory = checked.writes.length > 0 || options.author?.undoes !== undefined;
    const resources = listFormerResources(current, checked);
    const entry = { by: "", ...options.author, resources };
    const history = needsHistory ? [pendingEntry(entry)] : [];

    return {
      ...checked,
      warnings: [...checked.warnings, ...warnOfFailedMaps(host, checked)],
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
          resolve(
            committing.then(async (result) => {
              if ("refusal" in result) return result;
              return raiseSerials(
                host,
                states!,
                await addRolloutWarnings(host, states!, result, { isCommitted: true }),
              );
            }),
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
        return tryChange(host, checked, options?.shownPolicy);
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
