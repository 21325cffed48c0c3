// SPDX-License-Identifier: Apache-2.0
/**
 * Shows a log as expandable rows, newest first, under one heading for each day. The audit log and
 * the changes of state both use it.
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Empty } from "../parts/layout.tsx";
import { Badge } from "../parts/values.tsx";
import type { Tone } from "../parts/words.ts";

export interface Line {
  /** Must stay the same while entries join the row, so that an expanded row stays expanded. */
  readonly key: string;
  readonly at: string;
  readonly tone: Tone;
  /** The text of the badge. */
  readonly state: string;
  readonly title: string;
  readonly text: string;
  readonly aside: string;
  /** Renders the details, which are shown when the row is expanded. */
  readonly content: () => ComponentChildren;
}

interface DaysProps<T> {
  readonly rows: readonly T[];
  readonly lineOf: (row: T) => Line;
  readonly empty: string;
  /** The text below the oldest row. */
  readonly end: string;
  readonly log: { readonly hasOlder: boolean; readOlder(): void };
}

const ROWS_PER_PAGE = 50;

const dateFormat = new Intl.DateTimeFormat("en-GB", { dateStyle: "full" });
const clockFormat = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
export const clockText = (at: string): string => clockFormat.format(new Date(at));

function dayText(at: string): string {
  const text = dateFormat.format(new Date(at));
  const dateDaysAgo = (days: number): string =>
    dateFormat.format(new Date().setDate(new Date().getDate() - days));

  if (text === dateDaysAgo(0)) return "Today";
  return text === dateDaysAgo(1) ? "Yesterday" : text;
}

/**
 * Shows the first rows, and more at each click on "Show older". Change its `key` to go back to the
 * first rows.
 */
export function Days<T>({ rows, lineOf, empty, end, log }: DaysProps<T>) {
  const [count, setCount] = useState(ROWS_PER_PAGE);
  if (rows.length === 0 && !log.hasOlder) return <Empty>{empty}</Empty>;

  const days = Map.groupBy(rows.slice(0, count).map(lineOf), ({ at }) => dayText(at));
  const hasMore = rows.length > count || log.hasOlder;
  const showOlder = (): void => {
    if (!hasMore) return;
    if (rows.length <= count + ROWS_PER_PAGE) log.readOlder();
    setCount(count + ROWS_PER_PAGE);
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
        {(hasMore || count > ROWS_PER_PAGE) && (
          <button type="button" aria-disabled={!hasMore} onClick={showOlder}>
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
