// SPDX-License-Identifier: Apache-2.0
/**
 * The buttons and the dialog that "move" a rollout: promote it to more clients, or abort it. The
 * dialog keeps the rollout as it was when it opened (`seen`), and its request names that revision
 * and stage. So it cannot act on a rollout or stage that began later.
 */
import { apiCall } from "../../../base/common/api.ts";
import type { PromotionDocument, RolloutDocument } from "../../../state/revision/documents.ts";
import { errorToRefusal, Refusal, request } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Check, Field, Form, type Values } from "../parts/form.tsx";
import { Await } from "../parts/problem.tsx";
import { Findings } from "./common.tsx";
import { usePreview } from "./preview.ts";
import { isRunning } from "./server-states.ts";

/** `fails` is true while a guard of the rollout fails. Then the button Abort is emphasised. */
export function MoveButtons({ rollout, fails }: { rollout: RolloutDocument; fails: boolean }) {
  const nextPercent = rollout.next?.percent ?? 100;
  const button = (percent: number, text: string, style?: string) => {
    const title = `${percent === 0 ? "Abort the rollout of" : "Promote"} revision ${rollout.revision}`;
    const content = (close: () => void) => <Move seen={rollout} percent={percent} close={close} />;
    return (
      <button type="button" class={style} onClick={() => openDialog({ title, content })}>
        {text}…
      </button>
    );
  };

  return (
    <>
      {button(0, "Abort", fails ? "danger" : undefined)}
      {button(100, "Promote to all")}
      {nextPercent < 100 &&
        button(nextPercent, `Promote to ${nextPercent} %`, fails ? undefined : "primary")}
    </>
  );
}

const clientsText = (percent: number): string =>
  percent === 100 ? "All clients" : `${percent} % of the clients`;

/** `percent` is the share of clients to move to: 0 aborts the rollout, and 100 completes it. */
function Move({ seen, percent, close }: { seen: RolloutDocument; percent: number; close(): void }) {
  const { revision } = seen;
  const call = percent === 100 ? apiCall("previewPromotion") : null;
  const review = usePreview(call);

  const submit = async ({ reason, force }: Values): Promise<void> => {
    const body = { revision, reason, percent, after: seen.percent, force: force !== undefined };
    const pendingRequest =
      percent === 0
        ? sendApiChange(apiCall("abortRollout", { query: { revision, reason } }))
        : sendApiChange(apiCall("promoteRollout", { body }));
    await pendingRequest.catch((error) => {
      review.read();
      return explainConflict(error, seen);
    });

    close();
    showMessage(
      `The servers have agreed to ${percent === 0 ? `withdraw revision ${revision}` : `give revision ${revision} to ${percent} % of the clients`}.`,
    );
  };

  const effect =
    percent === 100
      ? "The revision is then in force, with its records and all other changes. The guards stop checking it."
      : "The guards keep running.";
  return (
    <Form
      submit={percent === 0 ? "Abort the rollout" : `Promote to ${percent} %`}
      isDangerous={percent === 0}
      isBlocked={call !== null && review.data === undefined && !review.error}
      onSubmit={submit}
      onCancel={close}
    >
      <p>
        {percent === 0
          ? `Revision ${revision} is withdrawn, and its ${seen.percent} % of the clients get the revision in force again. Resolvers keep answers until their TTL expires.`
          : `${clientsText(percent)} get revision ${revision} now, instead of ${seen.percent} %. ${effect}`}
      </p>
      {percent > 0 && (
        <Findings
          tone="warn"
          title="Why the rollout would not advance by itself"
          lines={seen.obstacles}
        />
      )}
      {call !== null && <Await of={review}>{(data) => <Review {...data} />}</Await>}
      <Field label="Reason" name="reason" hint="Shown with the rollout, and in the audit log." />
    </Form>
  );
}

function Review({ warnings, refusals }: PromotionDocument) {
  const otherWarnings = warnings.filter((line) => !refusals.includes(line));
  return (
    <>
      <Findings tone="bad" title="The revision would do harm" lines={refusals} />
      {refusals.length > 0 && <Check name="force" label="Promote it anyway" />}
      <Findings tone="warn" title="Warnings" lines={otherWarnings} />
    </>
  );
}

async function explainConflict(error: unknown, seen: RolloutDocument): Promise<never> {
  if (errorToRefusal(error).status !== 422) throw error;
  const { data: current } = await request(apiCall("getRollout"));
  if (current.revision === seen.revision && current.percent === seen.percent) throw error;

  const { revision, percent, author, reason, movedBy, why } = current;
  const moved = percent === 0 ? "withdrawn" : `promoted to ${percent} %`;
  const whatHappened =
    revision === seen.revision
      ? `Revision ${revision} was ${moved} by ${movedBy || "the servers"} meanwhile${why && `: ${why}`}`
      : `The rollout of revision ${seen.revision} is over, and ${author || "somebody"} has begun that of revision ${revision}${reason && `: ${reason}`}`;
  const advice = isRunning(current) ? " Close this dialog, and look at the rollout again." : "";
  throw new Refusal({
    status: 422,
    detail: `${whatHappened}. Your request has changed nothing.${advice}`,
  });
}
