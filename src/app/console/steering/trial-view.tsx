// SPDX-License-Identifier: Apache-2.0
/**
 * Shows the result of the dry run of a resource change, for the user to review: a conflict with
 * another writer, the changed settings, warnings, and the clients that would move.
 */

import type {
  ResourceDocument,
  ResultDocument,
  TriedProbe,
} from "../../../state/documents/schema-resources.ts";
import { Notice } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { countText, numberText, shorten } from "../parts/words.ts";
import { ImpactView } from "../preview/impact.tsx";
import { sumText } from "../preview/words.ts";
import { useTroubles } from "../troubles/data.ts";
import { type Difference, diffResourceValues, isMapping, valueText } from "./difference.ts";
import { KEY_WORDS } from "./fields.ts";
import { KIND_WORDS, type Kind, type Trial } from "./trial.ts";

const NAMES_MAX = 10;
const VALUE_MAX = 300;

/**
 * Whether the edit would change nothing. A reset always counts as a change, because it also removes
 * a stored change that is not served.
 */
export function changesNothing({ edit, result }: Trial): boolean {
  const [oldValue, newValue] = [edit.before?.value ?? null, result.resources[0]!.value];
  return !edit.reset && diffResourceValues(oldValue, newValue).length === 0;
}

export function TrialView({ trial }: { trial: Trial }) {
  // The first resource of `result` is the edited one, and its value is null if it would be deleted.
  // Further ones are deleted with it (`prune`). `trial.seen` is set only after a conflict.
  const { edit, result } = trial;
  const [oldValue, updated] = [edit.before?.value ?? null, result.resources[0]!];
  const resourceName = `${KIND_WORDS[edit.kind]} ${edit.id}`;
  const overrides = edit.before?.source === "file" && updated.source !== "file";
  const isNameDeleted = edit.kind === "names" && updated.value === null;

  return (
    <>
      {trial.seen !== undefined && (
        <Conflict what={resourceName} seen={trial.seen} theirs={oldValue} />
      )}
      <p>
        <strong>{buildHeadline(trial, resourceName)}</strong>{" "}
        {overrides && (
          <span class="soft">
            This overrides the configuration file, until the file says something else about it.
          </span>
        )}
      </p>
      {!changesNothing(trial) && <DuringRollout what={resourceName} />}
      <Differences label="Your change" before={oldValue} after={updated.value} />
      {edit.prune && (
        <Names text="Deleted with it" names={result.resources.slice(1).map(describeResource)} />
      )}
      <TriedProbes probes={result.probes} />
      <Names text="Steered from now on" names={result.added} />
      <Names text="No longer steered" names={result.gone} />
      <Warnings warnings={result.warnings} needsForce={trial.needsForce} />
      {isNameDeleted ? (
        <FormerClients impact={result.impact} />
      ) : (
        !changesNothing(trial) && <ImpactView impact={result.impact} />
      )}
    </>
  );
}

/**
 * For a deleted name, shows only its remaining traffic. The usual alarm about losing all endpoints
 * would be wrong, because that is intended.
 */
function FormerClients({ impact }: Pick<ResultDocument, "impact">) {
  if (!impact?.lost.queriesPerSecond) return null;
  return <p>It still gets about {sumText(impact.lost, impact.queriesPerSecond)}.</p>;
}

export const describeResource = ({ kind, id }: ResourceDocument): string =>
  `${KIND_WORDS[kind as Kind] ?? kind} ${id}`;

export function TriedProbes({ probes = [] }: { probes: readonly TriedProbe[] | undefined }) {
  if (probes.length === 0) return null;
  const notPassed = probes.filter(({ outcome }) => outcome !== "passed");
  if (notPassed.length === 0)
    return <p class="good">{countText(probes.length, "trial probe")} passed.</p>;

  const hasFailed = notPassed.some(({ outcome }) => outcome === "failed");
  return (
    <Notice tone={hasFailed ? "bad" : ""}>
      {hasFailed && (
        <p>
          <strong>The probe fails.</strong> Such an endpoint counts as down. Check the probe and the
          machine.
        </p>
      )}
      <ul>
        {notPassed.slice(0, NAMES_MAX).map(({ endpoint, probe, address, outcome, reason }) => (
          <li key={`${endpoint} ${probe} ${address}`}>
            {endpoint} at {address}: {outcome === "untried" && "not tried; "}
            {reason}
          </li>
        ))}
        {notPassed.length > NAMES_MAX && <li>and {notPassed.length - NAMES_MAX} more</li>}
      </ul>
    </Notice>
  );
}

export function Warnings(props: { warnings: readonly string[]; needsForce: boolean }) {
  if (props.warnings.length === 0) return null;
  return (
    <Notice tone={props.needsForce ? "bad" : "warn"}>
      <ul>
        {props.warnings.map((warning) => (
          <li key={warning}>{warning}</li>
        ))}
      </ul>
    </Notice>
  );
}

function DuringRollout({ what }: { what: string }) {
  const troubles = useTroubles().data?.troubles;
  const rollout = troubles?.find(({ kind }) => kind === "rollout" || kind === "rollout-held");
  if (rollout === undefined) return null;
  return (
    <Notice tone="warn">
      <p>
        <strong>Revision {rollout.subject.id} is being rolled out.</strong> This change goes to all
        clients at once. It overrides that revision's settings of the {what}, also after the
        rollout.
      </p>
    </Notice>
  );
}

function buildHeadline(trial: Trial, resourceName: string): string {
  const { edit, result } = trial;
  const isGone = result.resources[0]!.value === null;
  if (changesNothing(trial)) return `The ${resourceName} already has these settings.`;
  if (edit.reset && isGone) return `The files have no ${resourceName}, so it will be deleted.`;
  if (edit.reset) return `The ${resourceName} will be reset to the files.`;
  if (isGone) return `The ${resourceName} will be deleted.`;
  return `The ${resourceName} will ${(edit.before?.value ?? null) === null ? "be created" : "change"}.`;
}

/**
 * `seen` is the value that the user started from, and `theirs` the other writer's. Null means that
 * the resource does not exist.
 */
function Conflict({ what, seen, theirs }: { what: string; seen: unknown; theirs: unknown }) {
  const verb = theirs === null ? "deleted" : seen === null ? "created" : "changed";
  return (
    <div class="notice notice-warn" role="alert">
      <strong>
        Somebody else has {verb} the {what} meanwhile.
      </strong>
      {theirs !== null && <Differences label="Their change" before={seen} after={theirs} />}
      <p>Your change is not made yet. Below is what it does to the present version.</p>
    </div>
  );
}

function Names({ text, names }: { text: string; names: readonly string[] }) {
  if (names.length === 0) return null;
  const more = names.length > NAMES_MAX ? ` and ${numberText(names.length - NAMES_MAX)} more` : "";
  return <p>{`${text}: ${names.slice(0, NAMES_MAX).join(", ")}${more}`}</p>;
}

function Differences({ label, before, after }: { label: string; before: unknown; after: unknown }) {
  // A created or deleted mapping is compared with an empty one, so that each key gets a row.
  const emptyValue = isMapping(before ?? after) ? {} : undefined;
  const rows = diffResourceValues(before ?? emptyValue, after ?? emptyValue);
  if (rows.length === 0) return null;

  const valueColumn = (title: string, key: "before" | "after"): Column<Difference> => ({
    title,
    kind: "long",
    cell: ({ [key]: value }) =>
      value === undefined ? (
        <span class="soft">not set</span>
      ) : (
        <code class={`steering-${key}`}>{shorten(valueText(value), VALUE_MAX)}</code>
      ),
  });
  // The label of the first key, and then the deeper keys. An empty path stands for the whole value.
  const nameOf = ({ path: [first = "", ...rest] }: Difference): string =>
    [KEY_WORDS.get(first) ?? (first || "Steering"), ...rest].join(" › ");

  return (
    <div class="steering-differences">
      <Table
        label={label}
        rows={rows}
        keyOf={({ path }) => path.join(" ")}
        pageSize={12}
        empty=""
        columns={[
          { title: "Setting", kind: "name", cell: nameOf },
          before !== null && valueColumn("Before", "before"),
          after !== null && valueColumn("After", "after"),
        ]}
      />
    </div>
  );
}
