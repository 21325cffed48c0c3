// SPDX-License-Identifier: Apache-2.0
/** The second step of an import: what the dry run has found, and the button that makes the change. */

import { useLayoutEffect, useRef } from "preact/hooks";
import type { ImportDocument, ResourceDocument } from "../../../features/zones/schemas.ts";
import type { RecordSet } from "../../../state/documents/documents.ts";
import { go } from "../data/address.ts";
import { change } from "../data/documents.ts";
import { zonePath } from "../data/zone.ts";
import { tell } from "../parts/dialog.tsx";
import { Form } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Badge } from "../parts/values.tsx";
import { absentText, bareName, countText, numberText } from "../parts/words.ts";
import { createZone } from "./create.tsx";

/** `body`: of the request, without the name of the zone. */
export type Trial = { readonly body: object } & (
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
  } = "created" in trial ? contentsOf(trial.created) : differencesOf(trial.changed);
  const top = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => top.current!.focus(), []);
  const send = async (): Promise<void> => {
    await ("created" in trial ? createZone({ ...trial.body, zone }) : importInto(zone, trial.body));
    close();
  };
  const { format, notes } = imported!;
  return (
    <Form submit="Import zone" cancel="Back" onCancel={back} onSubmit={send}>
      <p ref={top} class="zones-lead" tabIndex={-1}>
        <strong>{bareName(zone)}</strong> {lead} Format: {format}.
      </p>
      <p class="row">
        {types.map((one) => (
          <Badge key={one}>{one}</Badge>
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
            {warnings.map((one) => (
              <li key={one}>{one.replace(/^line /, "Line ")}</li>
            ))}
          </ul>
        </Notice>
      )}
      {lines.length > 0 && <pre>{lines.join("\n")}</pre>}
      {rest && <p class="hint">{rest}</p>}
    </Form>
  );
}

interface Shown {
  readonly lead: string;
  readonly lines: readonly string[];
  readonly types?: readonly string[];
  readonly rest?: string;
}

function contentsOf({ serial, contents }: ResourceDocument): Shown {
  const { records, types, lines } = contents!;
  return {
    lead: `will be served with ${countText(records, "record")} and serial ${serial}.`,
    lines,
    types: types.map((one) => `${numberText(one.records)} ${one.type}`),
    rest: records > lines.length ? `These are the first ${lines.length}.` : "",
  };
}

function differencesOf({ removed = [], added = [] }: ImportDocument): Shown {
  const linesOf = (sets: readonly RecordSet[]) =>
    new Set(
      sets.flatMap(({ name, ttl, type, data }) =>
        data.map((one) => `${name} ${ttl} IN ${type} ${one}`),
      ),
    );
  const [before, after] = [linesOf(removed), linesOf(added)];
  const gone = [...before].filter((line) => !after.has(line)).map((line) => `- ${line}`);
  const come = [...after].filter((line) => !before.has(line)).map((line) => `+ ${line}`);
  return {
    lead: `exists. It will lose ${countText(gone.length, "record")}, and gain ${numberText(come.length)}.`,
    lines: [...gone, ...come],
  };
}

async function importInto(zone: string, body: object): Promise<void> {
  const { data } = await change<ImportDocument>("POST", zonePath(zone, ["import"]), { body });
  tell(`${bareName(zone)} has the records of the file.${absentText(data)}`);
  go(["zones", bareName(zone)]);
}
