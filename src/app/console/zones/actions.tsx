// SPDX-License-Identifier: Apache-2.0
/**
 * Buttons for actions on a zone, such as reload, refresh or NOTIFY. Each sends a request and shows
 * its result. `ZoneDialogButton` is the general button that first opens a dialog to confirm.
 */

import type { ComponentChildren } from "preact";
import { apiCall, type OperationId } from "../../../base/common/api.ts";
import type { ZoneAction, ZoneStatus } from "../../../state/documents/documents.ts";
import { useMay } from "../data/caller.ts";
import { errorToRefusal, Refusal } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Form, useAction, type Values } from "../parts/form.tsx";
import { Problem } from "../parts/problem.tsx";
import { bareName } from "../parts/words.ts";
import { briefFinding } from "./words.ts";

const ACTIONS: Readonly<Record<ZoneAction, readonly [button: string, done: string]>> = {
  reload: ["Reload the file", "The file is loaded and served."],
  flush: ["Write changes to the file", "The file has all changes."],
  refresh: ["Refresh now", "The primaries are being asked for their serial."],
  retransfer: ["Transfer again", "The whole zone is being fetched."],
  notify: ["Send NOTIFY", "NOTIFY is being sent."],
};

export function ActionButton({ zone, action }: { zone: ZoneStatus; action: ZoneAction }) {
  const { run, isBusy } = useAction();
  if (zone.access !== "manage" && (action !== "notify" || zone.access !== "write")) return null;

  const [button, done] = ACTIONS[action];
  const send = async (): Promise<string> => {
    const { data } = await sendApiChange(apiCall(`${action}Zone`, { params: { zone: zone.zone } }));
    // A flush that has nothing to do returns the reason.
    return data.reasons[0] ?? done;
  };

  if (action === "flush") {
    return (
      <ZoneDialogButton
        needs="flushZone"
        zone={zone}
        title={button}
        submit="Write the file"
        send={send}
      >
        <p>
          The file is replaced by the records that are served. Its comments and its layout are lost.
        </p>
      </ZoneDialogButton>
    );
  }

  const sendAndReport = async (): Promise<void> => {
    try {
      showMessage(await send());
    } catch (error) {
      const { message: detail, reasons } = errorToRefusal(error);
      const refusal = new Refusal({ detail, reasons: reasons.map(briefFinding) });
      openDialog({ title: button, content: () => <Problem error={refusal} /> });
    }
  };

  return (
    <button type="button" aria-disabled={isBusy} onClick={() => run(sendAndReport)}>
      {button}
    </button>
  );
}

interface AskProps {
  readonly zone: ZoneStatus;
  /** The text of the button. With the zone's name appended, it is also the title of the dialog. */
  readonly title: string;
  /** The `operationId` that the user must be allowed to call. */
  readonly needs: OperationId;
  readonly submit?: string;
  readonly isPrimary?: boolean;
  readonly isDangerous?: boolean;
  /** Sends the request, and returns the message to show. */
  readonly send: (values: Values) => Promise<string>;
  readonly children: ComponentChildren;
}

export function ZoneDialogButton({
  zone,
  title,
  needs,
  submit = title,
  isPrimary,
  isDangerous = false,
  send,
  children,
}: AskProps) {
  if (!useMay()(needs) || zone.access !== "manage") return null;

  const content = (close: () => void) => (
    <Form
      submit={submit}
      isDangerous={isDangerous}
      onCancel={close}
      onSubmit={(values) => send(values).then(showMessage).then(close)}
    >
      {children}
    </Form>
  );
  const open = () => openDialog({ title: `${title}: ${bareName(zone.zone)}`, content });

  return (
    <button type="button" class={isPrimary ? "primary" : undefined} onClick={open}>
      {title}
    </button>
  );
}
