// SPDX-License-Identifier: Apache-2.0
/** The changes of a zone that were made in this page, each with its undo. */
import { useAction } from "../parts/form.tsx";
import { Card } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { Ago } from "../parts/values.tsx";
import { shorten } from "../parts/words.ts";
import { type Made, type Step, undo, useMade } from "./changes.ts";
import { dataText } from "./lines.tsx";
import { secondsText } from "./names.ts";

const LETTERS_MAX = 120;

export function Recent({ zone }: { zone: string }) {
  const all = useMade(zone);
  if (all.length === 0) return null;
  return (
    <Card
      title="Your changes"
      actions={<span class="hint">Kept until the page is loaded again</span>}
    >
      <ul class="rec-recent">
        {all.map((one) => (
          <Entry key={one.id} made={one} />
        ))}
      </ul>
    </Card>
  );
}

function Entry({ made }: { made: Made }) {
  const { run, isBusy, error } = useAction();
  const { text, steps, isUndone } = made;
  return (
    <li class={isUndone ? "soft" : undefined}>
      <p>
        {text}{" "}
        <code class="soft">{shorten(steps.flatMap(differences).join(", "), LETTERS_MAX)}</code>
      </p>
      <span class="soft">
        <Ago at={made.at} />
      </span>
      <button
        type="button"
        class="small"
        aria-label={`${isUndone ? "Undone" : "Undo"}: ${text}`}
        aria-disabled={isBusy || isUndone}
        onClick={() => run(() => undo(made))}
      >
        {isUndone ? "Undone" : "Undo"}
      </button>
      <Problem error={error} />
    </li>
  );
}

function differences({ before, after }: Step): readonly string[] {
  const only = (sign: string, data: readonly string[], others: ReadonlySet<string>) =>
    data.filter((one) => !others.has(one)).map((one) => `${sign} ${dataText(after.type, one)}`);
  const hasNewTtl = before.data.length > 0 && after.data.length > 0 && before.ttl !== after.ttl;
  return [
    ...only("+", after.data, new Set(before.data)),
    ...only("−", before.data, new Set(after.data)),
    ...(hasNewTtl ? [`TTL ${secondsText(before.ttl)} → ${secondsText(after.ttl)}`] : []),
  ];
}
