// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Undo", which lists the latest changes, each with a button to undo it, or with the command that does.
 */

import { useEffect, useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import type { PastChangeDocument as Change } from "../../../features/undo/schemas.ts";
import { useMay } from "../data/caller.ts";
import { request, rewordUndoConflict } from "../data/client.ts";
import { sendApiChange, useDocument } from "../data/documents.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Form, useAction } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Await, Problem } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { capitalised, timeText } from "../parts/words.ts";

const COLUMNS: readonly Column<Change>[] = [
  { title: "Id", kind: "name", cell: ({ id }) => id },
  { title: "Time", cell: ({ at }) => timeText(at) },
  { title: "Who", cell: ({ by }) => by },
  {
    title: "Change",
    kind: "long",
    cell: ({ summary, undoes }) => capitalised(summary) + (undoes ? ` (undoes ${undoes})` : ""),
  },
];

const ACTIONS: Column<Change> = {
  title: "Actions",
  kind: "actions",
  cell: (pastChange) =>
    pastChange.undoneBy ? (
      `undone by ${pastChange.undoneBy}`
    ) : pastChange.command ? (
      <code>{pastChange.command}</code>
    ) : (
      <button
        type="button"
        aria-label={`Undo change ${pastChange.id}`}
        onClick={() => openUndo(pastChange)}
      >
        Undo
      </button>
    ),
};

export function Edits() {
  const changes = useDocument(apiCall("listChanges", { query: { all: true, limit: 200 } }));
  const mayUndo = useMay()("undoChange");
  return (
    <Await of={changes}>
      {(rows) => (
        <Table
          label="Edits"
          columns={[...COLUMNS, mayUndo && ACTIONS]}
          rows={rows}
          keyOf={({ id }) => id}
          empty="Nothing was changed yet."
        />
      )}
    </Await>
  );
}

function openUndo(past: Change): void {
  openDialog({
    title: `Undo change ${past.id}`,
    content: (close) => <Undo past={past} close={close} />,
  });
}

/**
 * The dialog that confirms an undo. It first makes a dry run, and shows its errors and warnings.
 */
function Undo({ past: { id, restores }, close }: { past: Change; close: () => void }) {
  const [dryRunResult, setDryRunResult] = useState<Change | null>(null);
  const { run, error } = useAction();
  const buildUndo = (dryRun: boolean) =>
    apiCall("undoChange", { params: { change: id }, query: { dryRun } });
  const makeDryRun = () =>
    request(buildUndo(true)).then(({ data }) => setDryRunResult(data), rewordUndoConflict);
  useEffect(() => run(makeDryRun), []);

  const undo = async (): Promise<void> => {
    await sendApiChange(buildUndo(false)).catch(rewordUndoConflict);
    showMessage(`Change ${id} is undone.`);
    close();
  };

  return (
    <Form submit="Undo" isBlocked={dryRunResult === null} onCancel={close} onSubmit={undo}>
      <Problem error={error} />
      <ul>
        {restores.map((line) => (
          <li key={line}>{capitalised(line)}</li>
        ))}
      </ul>
      {dryRunResult?.warnings?.map((line) => (
        <Notice key={line} tone="warn">
          <p>{line}</p>
        </Notice>
      ))}
    </Form>
  );
}
