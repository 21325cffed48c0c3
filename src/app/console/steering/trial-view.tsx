// SPDX-License-Identifier: Apache-2.0
/** What a dry run has found: a conflict, the difference, warnings, and the clients that move. */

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
import { type Difference, differences, isMapping, valueText } from "./difference.ts";
import { KEY_WORDS } from "./fields.ts";
import { KIND_WORDS, type Kind, type Trial } from "./trial.ts";

const NAMES_MAX = 10;
const VALUE_MAX = 300;

/** A reset also ends a change that is stored and not served. */
export function isIdle({ edit, result }: Trial): boolean {
  const [old, now] = [edit.before?.value ?? null, result.resources[0]!.value];
  return !edit.reset && differences(old, now).length === 0;
}

export function TrialView({ trial }: { trial: Trial }) {
  const { edit, result } = trial;
  const [old, now] = [edit.before?.value ?? null, result.resources[0]!];
  const what = `${KIND_WORDS[edit.kind]} ${edit.id}`;
  const overrides = edit.before?.source === "file" && now.source !== "file";
  const isNameDeleted = edit.kind === "names" && now.value === null;
  return (
    <>
      {trial.seen !== undefined && <Conflict what={what} seen={trial.seen} theirs={old} />}
      <p>
        <strong>{headline(trial, what)}</strong>{" "}
        {overrides && (
          <span class="soft">
            This overrides the configuration file, until the file says something else about it.
          </span>
        )}
      </p>
      {!isIdle(trial) && <DuringRollout what={what} />}
      <Differences label="Your change" before={old} after={now.value} />
      {edit.prune && (
        <Names text="Deleted with it" names={result.resources.slice(1).map(titleOf)} />
      )}
      <TriedProbes probes={result.probes} />
      <Names text="Steered from now on" names={result.added} />
      <Names text="No longer steered" names={result.gone} />
      <Warnings warnings={result.warnings} needsForce={trial.needsForce} />
      {isNameDeleted ? (
        <FormerClients impact={result.impact} />
      ) : (
        !isIdle(trial) && <ImpactView impact={result.impact} />
      )}
    </>
  );
}

/** That a deleted name has no endpoint is its purpose, and no alarm. Only its traffic is news. */
function FormerClients({ impact }: Pick<ResultDocument, "impact">) {
  if (!impact?.lost.queriesPerSecond) return null;
  return <p>It still gets about {sumText(impact.lost, impact.queriesPerSecond)}.</p>;
}

export const titleOf = ({ kind, id }: ResourceDocument): string =>
  `${KIND_WORDS[kind as Kind] ?? kind} ${id}`;

/** Only what did not pass is listed. */
export function TriedProbes({ probes = [] }: { probes: readonly TriedProbe[] | undefined }) {
  if (probes.length === 0) return null;
  const others = probes.filter(({ outcome }) => outcome !== "passed");
  if (others.length === 0)
    return <p class="good">{countText(probes.length, "trial probe")} passed.</p>;

  const hasFailed = others.some(({ outcome }) => outcome === "failed");
  return (
    <Notice tone={hasFailed ? "bad" : ""}>
      {hasFailed && (
        <p>
          <strong>The probe fails.</strong> Such an endpoint counts as down. Check the probe and the
          machine.
        </p>
      )}
      <ul>
        {others.slice(0, NAMES_MAX).map(({ endpoint, probe, address, outcome, reason }) => (
          <li key={`${endpoint} ${probe} ${address}`}>
            {endpoint} at {address}: {outcome === "untried" && "not tried; "}
            {reason}
          </li>
        ))}
        {others.length > NAMES_MAX && <li>and {others.length - NAMES_MAX} more</li>}
      </ul>
    </Notice>
  );
}

export function Warnings(props: { warnings: readonly string[]; needsForce: boolean }) {
  if (props.warnings.length === 0) return null;
  return (
    <Notice tone={props.needsForce ? "bad" : "warn"}>
      <ul>
        {props.warnings.map((one) => (
          <li key={one}>{one}</li>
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

function headline(trial: Trial, what: string): string {
  const { edit, result } = trial;
  const isGone = result.resources[0]!.value === null;
  if (isIdle(trial)) return `The ${what} already has these settings.`;
  if (edit.reset && isGone) return `The files have no ${what}, so it will be deleted.`;
  if (edit.reset) return `The ${what} will be reset to the files.`;
  if (isGone) return `The ${what} will be deleted.`;
  return `The ${what} will ${(edit.before?.value ?? null) === null ? "be created" : "change"}.`;
}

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
  const none = isMapping(before ?? after) ? {} : undefined;
  const rows = differences(before ?? none, after ?? none);
  if (rows.length === 0) return null;
  const side = (title: string, key: "before" | "after"): Column<Difference> => ({
    title,
    kind: "long",
    cell: ({ [key]: value }) =>
      value === undefined ? (
        <span class="soft">not set</span>
      ) : (
        <code class={`steering-${key}`}>{shorten(valueText(value), VALUE_MAX)}</code>
      ),
  });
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
          before !== null && side("Before", "before"),
          after !== null && side("After", "after"),
        ]}
      />
    </div>
  );
}
