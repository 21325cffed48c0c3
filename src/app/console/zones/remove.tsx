// SPDX-License-Identifier: Apache-2.0
/**
 * The dialog that deletes a zone. It first makes a dry run, and the user must type the zone's name.
 * The deletion fails if the serial has changed since the dry run.
 */

import { useEffect, useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import type { ResourceDocument } from "../../../features/zones/schemas.ts";
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { navigateTo } from "../data/address.ts";
import { errorToRefusal, request } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import { useZone } from "../data/zone.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Field, Form, useAction } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { absentText, bareName, countText } from "../parts/words.ts";
import { isSameName } from "./words.ts";

export function openDeleteZoneDialog(zone: ZoneStatus): void {
  const title = `Delete ${bareName(zone.unicode ?? zone.zone)}`;
  openDialog({ title, content: (close) => <Remove first={zone} close={close} /> });
}

function Remove({ first, close }: { first: ZoneStatus; close: () => void }) {
  const { zone, owners, steeredCount = 0, dnssec } = useZone(first.zone).data ?? first;
  const name = bareName(zone);
  const [dryRunResult, setDryRunResult] = useState<ResourceDocument | null>(null);
  const serial = dryRunResult?.serial ?? null;
  const [typed, setTyped] = useState("");
  const { run, error } = useAction();

  const makeDryRun = async (): Promise<void> => {
    const call = apiCall("deleteZone", { params: { zone }, query: { dryRun: true } });
    setDryRunResult((await request(call)).data);
  };
  useEffect(() => run(makeDryRun), []);

  const remove = async (): Promise<void> => {
    try {
      const ifMatch = `"${serial}"`;
      const { data } = await sendApiChange(
        apiCall("deleteZone", { params: { zone }, query: { force: true }, ifMatch }),
      );
      showMessage(`${name} is deleted.${absentText(data)}`);
      navigateTo(["zones"]);
    } catch (thrown) {
      if (errorToRefusal(thrown).status !== 412) throw thrown;
      await makeDryRun();
      throw new Error(
        "Its records have just changed, so nothing was deleted. Review them, or delete it anyway.",
      );
    }
  };

  const isBlocked = serial === null || !isSameName(typed, zone);
  return (
    <Form submit="Delete zone" isDangerous isBlocked={isBlocked} onCancel={close} onSubmit={remove}>
      <Problem error={error} />
      <p>
        The records of {countText(owners, "name")} are deleted
        {steeredCount > 0 && `, with ${countText(steeredCount, "steered name")}`}. You can undo this
        under Activity for 90 days.
      </p>
      {dryRunResult?.warnings?.map((line) => (
        <Notice key={line} tone="warn">
          <p>{line}</p>
        </Notice>
      ))}
      {dnssec && dnssec.phase !== "off" && (
        <Notice tone="warn">
          <p>The zone is signed. Its keys are kept, since the parent may still have their DS.</p>
        </Notice>
      )}
      <Field label={`Type ${name} to confirm`} name="name" onInput={setTyped} />
    </Form>
  );
}
