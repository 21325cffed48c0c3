// SPDX-License-Identifier: Apache-2.0
/**
 * The button and dialog for a rollback to an earlier revision. The dialog shows what the rollback
 * would change, and asks for confirmation.
 */
import { apiCall } from "../../../base/common/api.ts";
import type { RollbackDocument } from "../../../state/revision/documents.ts";
import { errorToRefusal, Refusal, request } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Check, Field, Form, type Values } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Findings } from "./common.tsx";
import { Diff } from "./diff.tsx";
import { usePreview } from "./preview.ts";

export function RollbackButton({ revision, isSmall }: { revision: number; isSmall?: boolean }) {
  const title = `Roll back to revision ${revision}`;
  const content = (close: () => void) => <Rollback revision={revision} close={close} />;
  return (
    <button
      type="button"
      class={isSmall ? "small" : undefined}
      onClick={() => openDialog({ title, isWide: true, content })}
    >
      {title}…
    </button>
  );
}

function Rollback({ revision, close }: { revision: number; close(): void }) {
  const params = { revision };
  const preview = usePreview(apiCall("previewRollback", { params }));
  const plan = preview.data;

  const submit = async ({ reason, force }: Values): Promise<void> => {
    const { inForce, withdraws } = plan!;
    const body = { reason, withdraws: withdraws?.revision, force: force !== undefined };
    const call = apiCall("rollBack", { params, body, ifMatch: `"${inForce}"` });
    const { data } = await sendApiChange(call).catch((error) => {
      preview.read();
      return explainConflict(error);
    });

    close();
    showMessage(
      data.number === inForce
        ? `Revision ${inForce} stays in force: it has the same files.`
        : `Revision ${data.number} is agreed on, with the files of revision ${revision}. The tab Servers shows which servers serve it.`,
    );
  };

  return (
    <Form
      submit="Roll back"
      isDangerous
      isBlocked={plan === undefined || (plan.changedFiles === 0 && plan.withdraws === null)}
      onSubmit={submit}
      onCancel={close}
    >
      <Field label="Reason" name="reason" placeholder={`return to revision ${revision}`} />
      <Await of={preview}>{(data) => <Effects plan={data} />}</Await>
    </Form>
  );
}

async function explainConflict(error: unknown): Promise<never> {
  const { status } = errorToRefusal(error);
  if (status !== 409 && status !== 412) throw error;

  const { data } = await request(apiCall("listRevisions"));
  const { number, author, reason } = data.at(-1)!;
  const made = `${author || "Somebody"} has made revision ${number} meanwhile${reason && `: ${reason}`}`;
  const detail = `${made}. Your rollback was not made. Check the new preview, and confirm again if you still want it.`;
  throw new Refusal({ status, detail });
}

function Effects({ plan }: { plan: RollbackDocument }) {
  const { revision, inForce, withdraws, changedFiles, broken } = plan;
  return (
    <>
      <p>
        {changedFiles === 0
          ? `No file changes: revision ${inForce}, which is in force, has the same ones.`
          : `A new revision with the files of revision ${revision} replaces revision ${inForce} on all servers. Zone serials do not decrease.`}
      </p>
      {withdraws && (
        <Notice tone="warn">
          <p>
            Revision {withdraws.revision}, which {withdraws.percent} % of the clients have, is
            withdrawn first.
          </p>
        </Notice>
      )}
      <Findings tone="bad" title="Names that would lose addresses" lines={plan.losses} />
      <Findings tone="bad" title="What zones would lose" lines={plan.harms ?? []} />
      <Findings
        tone="bad"
        title="What would be lost or stop working"
        lines={broken.filter((line) => !plan.losses.includes(line))}
      />
      {broken.length > 0 && <Check name="force" label="Roll back anyway" />}
      <Findings
        tone="warn"
        title="Changes made at run time that the files override"
        lines={plan.overridden}
      />
      <Findings tone="warn" title="Findings in the zones that change" lines={plan.findings ?? []} />
      <Findings tone="warn" title="Not checked" lines={plan.doubts} />
      {changedFiles > 0 && <Diff key={inForce} from={inForce} to={revision} />}
    </>
  );
}
