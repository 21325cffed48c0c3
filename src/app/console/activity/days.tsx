// SPDX-License-Identifier: Apache-2.0
/** Rows that open, newest first and by day. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Empty } from "../parts/layout.tsx";
import { Badge } from "../parts/values.tsx";
import type { Tone } from "../parts/words.ts";

export interface Line {
  /** It stays the same while the row grows, so that it stays open. */
  readonly key: string;
  readonly at: string;
  readonly tone: Tone;
  readonly state: string;
  readonly title: string;
  readonly text: string;
  readonly aside: string;
  readonly content: () => ComponentChildren;
}

interface DaysProps<T> {
  readonly rows: readonly T[];
  readonly lineOf: (row: T) => Line;
  readonly empty: string;
  /** Said below the oldest row. */
  readonly end: string;
  readonly log: { readonly hasOlder: boolean; readOlder(): void };
}

const PAGE = 50;

const date = new Intl.DateTimeFormat("en-GB", { dateStyle: "full" });
const clock = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
export const clockText = (at: string): string => clock.format(new Date(at));

function dayText(at: string): string {
  const text = date.format(new Date(at));
  const ago = (days: number): string =>
    date.format(new Date().setDate(new Date().getDate() - days));
  return text === ago(0) ? "Today" : text === ago(1) ? "Yesterday" : text;
}

/** A new `key` returns it to its first rows. */
export function Days<T>({ rows, lineOf, empty, end, log }: DaysProps<T>) {
  const [count, setCount] = useState(PAGE);
  if (rows.length === 0 && !log.hasOlder) return <Empty>{empty}</Empty>;
  const days = Map.groupBy(rows.slice(0, count).map(lineOf), ({ at }) => dayText(at));
  const hasMore = rows.length > count || log.hasOlder;
  const more = (): void => {
    if (!hasMore) return;
    if (rows.length <= count + PAGE) log.readOlder();
    setCount(count + PAGE);
  };
  return (
    <>
      {[...days].map(([day, lines]) => (
        <section key={day} class="activity-day">
          <h2>{day}</h2>
          <ol>
            {lines.map((line) => (
              <Row key={line.key} line={line} />
            ))}
          </ol>
        </section>
      ))}
      <p class="activity-end">
        {(hasMore || count > PAGE) && (
          <button type="button" aria-disabled={!hasMore} onClick={more}>
            Show older
          </button>
        )}
        {!hasMore && end}
      </p>
    </>
  );
}

function Row({ line }: { line: Line }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <li class={`activity-row activity-${line.tone || "plain"}`}>
      <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary>
          <time dateTime={line.at}>{clockText(line.at)}</time>
          <span>
            <Badge tone={line.tone}>{line.state}</Badge>
          </span>
          <span class="activity-text">
            <strong>{line.title}</strong> <span class="soft">{line.text}</span>
          </span>
          <span class="activity-aside">{line.aside}</span>
        </summary>
        {isOpen && <div class="activity-content">{line.content()}</div>}
      </details>
    </li>
  );
}
