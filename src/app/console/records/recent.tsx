// SPDX-License-Identifier: Apache-2.0
/**
 * The card "Your changes": the record changes of a zone that were made from this browser page, each
 * with a button to undo it.
 */
import { useAction } from "../parts/form.tsx";
import { Card } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { Ago } from "../parts/values.tsx";
import { shorten } from "../parts/words.ts";
import { type RecordChange, type Step, undoRecordChange, useRecordChanges } from "./changes.ts";
import { dataText } from "./lines.tsx";
import { secondsText } from "./names.ts";

const LETTERS_MAX = 120;

export function Recent({ zone }: { zone: string }) {
  const changes = useRecordChanges(zone);
  if (changes.length === 0) return null;
  return (
    <Card
      title="Your changes"
      actions={<span class="hint">Kept until the page is loaded again</span>}
    >
      <ul class="rec-recent">
        {changes.map((change) => (
          <Entry key={change.id} made={change} />
        ))}
      </ul>
    </Card>
  );
}

function Entry({ made }: { made: RecordChange }) {
  const { run, isBusy, error } = useAction();
  const { text, steps, isUndone } = made;
  return (
    <li class={isUndone ? "soft" : undefined}>
      <p>
        {text}{" "}
        <code class="soft">{shorten(steps.flatMap(listDifferences).join(", "), LETTERS_MAX)}</code>
      </p>
      <span class="soft">
        <Ago at={made.at} />
      </span>
      <button
        type="button"
        class="small"
        aria-label={`${isUndone ? "Undone" : "Undo"}: ${text}`}
        aria-disabled={isBusy || isUndone}
        onClick={() => run(() => undoRecordChange(made))}
      >
        {isUndone ? "Undone" : "Undo"}
      </button>
      <Problem error={error} />
    </li>
  );
}

function listDifferences({ before, after }: Step): readonly string[] {
  const listMissingFrom = (sign: string, data: readonly string[], others: ReadonlySet<string>) =>
    data
      .filter((rdata) => !others.has(rdata))
      .map((rdata) => `${sign} ${dataText(after.type, rdata)}`);
  const hasNewTtl = before.data.length > 0 && after.data.length > 0 && before.ttl !== after.ttl;
  return [
    ...listMissingFrom("+", after.data, new Set(before.data)),
    ...listMissingFrom("−", before.data, new Set(after.data)),
    ...(hasNewTtl ? [`TTL ${secondsText(before.ttl)} → ${secondsText(after.ttl)}`] : []),
  ];
}
