// SPDX-License-Identifier: Apache-2.0
/**
 * The second step of the dialog that imports a zone. It shows the result of the dry run, which is
 * the contents of a new zone or the differences to an existing one, and has the button that makes
 * the import.
 */

import { useLayoutEffect, useRef } from "preact/hooks";
import { apiCall, type BodyOf } from "../../../base/common/api.ts";
import type { ImportDocument, ResourceDocument } from "../../../features/zones/schemas.ts";
import type { RecordSet } from "../../../state/documents/documents.ts";
import { navigateTo } from "../data/address.ts";
import { sendApiChange } from "../data/documents.ts";
import { showMessage } from "../parts/dialog.tsx";
import { Form } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Badge } from "../parts/values.tsx";
import { absentText, bareName, countText, numberText } from "../parts/words.ts";
import { createZone } from "./create.tsx";

/**
 * The result of an import's dry run: `created` for a new zone, `changed` for an existing one.
 * `body` is the request without the zone's name.
 */
export type Trial = { readonly body: BodyOf<"importRecords"> } & (
  | { readonly created: ResourceDocument }
  | { readonly changed: ImportDocument }
);

export function Preview({
  trial,
  back,
  close,
}: {
  trial: Trial;
  back: () => void;
  close: () => void;
}) {
  const { zone, imported, warnings = [] } = "created" in trial ? trial.created : trial.changed;
  const {
    lead,
    lines,
    types = [],
    rest = "",
    isUnchanged = false,
  } = "created" in trial ? summariseNewZone(trial.created) : summariseDifferences(trial.changed);
  const top = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => top.current!.focus(), []);

  const send = async (): Promise<void> => {
    await ("created" in trial ? createZone({ ...trial.body, zone }) : importInto(zone, trial.body));
    close();
  };

  const { format, notes } = imported!;
  return (
    <Form
      submit="Import zone"
      cancel="Back"
      isBlocked={isUnchanged}
      onCancel={back}
      onSubmit={send}
    >
      <p ref={top} class="zones-lead" tabIndex={-1}>
        <strong>{bareName(zone)}</strong> {lead} Format: {format}.
      </p>
      <p class="row">
        {types.map((label) => (
          <Badge key={label}>{label}</Badge>
        ))}
      </p>
      {notes.length + warnings.length > 0 && (
        <Notice tone="warn">
          <ul>
            {notes.map(({ reason, records }) => (
              <li key={reason}>
                {reason}
                {records.length > 0 ? <pre>{records.join("\n")}</pre> : "."}
              </li>
            ))}
            {warnings.map((warning) => (
              <li key={warning}>{warning.replace(/^line /, "Line ")}</li>
            ))}
          </ul>
        </Notice>
      )}
      {lines.length > 0 && <pre>{lines.join("\n")}</pre>}
      {rest && <p class="hint">{rest}</p>}
    </Form>
  );
}

interface ImportSummary {
  /** The rest of the sentence that begins with the zone's name. */
  readonly lead: string;
  readonly lines: readonly string[];
  readonly types?: readonly string[];
  /** A note below the lines, if they are truncated. */
  readonly rest?: string;
  readonly isUnchanged?: boolean;
}

function summariseNewZone({ serial, contents }: ResourceDocument): ImportSummary {
  const { records, types, lines } = contents!;
  return {
    lead: `will be served with ${countText(records, "record")} and serial ${serial}.`,
    lines,
    types: types.map((count) => `${numberText(count.records)} ${count.type}`),
    rest: records > lines.length ? `These are the first ${lines.length}.` : "",
  };
}

function summariseDifferences({ removed = [], added = [] }: ImportDocument): ImportSummary {
  const linesOf = (sets: readonly RecordSet[]) =>
    new Set(
      sets.flatMap(({ name, ttl, type, data }) =>
        data.map((rdata) => `${name} ${ttl} IN ${type} ${rdata}`),
      ),
    );

  const [before, after] = [linesOf(removed), linesOf(added)];
  const removedLines = [...before].filter((line) => !after.has(line)).map((line) => `- ${line}`);
  const addedLines = [...after].filter((line) => !before.has(line)).map((line) => `+ ${line}`);
  if (removedLines.length + addedLines.length === 0)
    return {
      lead: "already has these records, so there is nothing to import.",
      lines: [],
      isUnchanged: true,
    };
  return {
    lead: `exists. It will lose ${countText(removedLines.length, "record")}, and gain ${numberText(addedLines.length)}.`,
    lines: [...removedLines, ...addedLines],
  };
}

async function importInto(zone: string, body: BodyOf<"importRecords">): Promise<void> {
  const { data } = await sendApiChange(apiCall("importRecords", { params: { zone }, body }));
  showMessage(`${bareName(zone)} has the records of the file.${absentText(data)}`);
  navigateTo(["zones", bareName(zone)]);
}
