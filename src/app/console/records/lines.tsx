// SPDX-License-Identifier: Apache-2.0
/**
 * Read-only displays of records. `Data` shows the records of an RRset, folded if they are many or
 * long. `Versions` shows two conflicting versions of a set side by side.
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { RecordSet } from "../../../state/documents/documents.ts";
import { numberText, shorten } from "../parts/words.ts";
import { rrsetToText } from "./changes.ts";
import { secondsText } from "./names.ts";
import { plainText } from "./strings.ts";

const FOLDED_LINES = 4;
const FOLDED_LETTERS = 110;

export const dataText = (type: string, data: string): string =>
  type === "TXT" ? plainText(data, true) : data;

interface DataProps {
  readonly set: Omit<RecordSet, "ttl">;
  /** Records that contain this text are sorted first when the list is folded. */
  readonly find?: string;
  /** The records of another version. Those that it lacks are highlighted, and sorted first too. */
  readonly others?: readonly string[];
}

export function Data({ set, find = "", others }: DataProps) {
  const [isOpen, setOpen] = useState(false);
  const known = new Set(others ?? set.data);
  const records = set.data.map((data) => {
    const isFound = find !== "" && data.toLowerCase().includes(find.toLowerCase());
    return { data, isNew: !known.has(data), isFirst: isFound || !known.has(data) };
  });

  const isMany = records.length > FOLDED_LINES + 1;
  const foldedRecords = records.toSorted((a, b) => +b.isFirst - +a.isFirst).slice(0, FOLDED_LINES);
  const lines = (isMany && !isOpen ? foldedRecords : records).map((record) => {
    return { ...record, text: dataText(set.type, record.data) };
  });

  // A highlighted record is never truncated, because the difference may be at its end.
  const isCut = ({ text, isNew }: (typeof lines)[number]) => !isNew && text.length > FOLDED_LETTERS;
  const showAllText = isMany ? `Show all ${numberText(records.length)}` : "Show all";

  return (
    <div class="rec-data">
      {lines.map((line) => (
        <code
          key={line.data}
          class={`${line.isNew ? "rec-differs" : ""} ${/\S{50}/.test(line.text) ? "rec-long" : ""}`}
        >
          {line.isNew && <span class="unseen">Only here: </span>}
          {isCut(line) && !isOpen ? shorten(line.text, FOLDED_LETTERS) : line.text}
        </code>
      ))}
      {(isMany || lines.some(isCut)) && (
        <button type="button" class="link" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          {isOpen ? "Show less" : showAllText}
        </button>
      )}
    </div>
  );
}

interface VersionsProps {
  readonly theirs: RecordSet;
  readonly mine: RecordSet;
  readonly children?: ComponentChildren;
}

export function Versions({ theirs, mine, children }: VersionsProps) {
  const renderVersion = (title: string, set: RecordSet, other: RecordSet) => (
    <section aria-label={title}>
      <h3>{title}</h3>
      {set.data.length === 0 ? (
        <p>No records</p>
      ) : (
        <p class={set.ttl === other.ttl ? "soft" : "rec-differs"}>TTL {secondsText(set.ttl)}</p>
      )}
      <Data set={set} others={other.data} />
    </section>
  );
  return (
    <div class="notice notice-warn rec-conflict">
      <p role="alert">
        <strong>
          Somebody else has {theirs.data.length === 0 ? "deleted" : "changed"} {rrsetToText(theirs)}{" "}
          meanwhile.
        </strong>{" "}
        Your change was not made.
      </p>
      <div class="rec-versions">
        {renderVersion("Theirs, served now", theirs, mine)}
        {renderVersion("Yours", mine, theirs)}
      </div>
      {children}
    </div>
  );
}
