// SPDX-License-Identifier: Apache-2.0
/**
 * The form that previews an "order" and then carries it out. An order drains a POP, pool, endpoint
 * or machine (its subject), forces it up or down, or ends such a forced state. The preview is a dry
 * run that shows which clients would move.
 *
 * Invariants
 *   C1  Only the order whose preview is shown can be confirmed.
 *   C2  It is carried out only if the forced states are still those of the preview.
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { listText } from "../../../base/common/list-text.ts";
import type { ForcedResult, ForcedStatus } from "../../../state/documents/documents.ts";
import { errorToRefusal, type Refusal } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Check, Form } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { Marked } from "../parts/values.tsx";
import { capitalised, timeText } from "../parts/words.ts";
import { ImpactView } from "./impact.tsx";
import {
  buildRestoringOrder,
  changesText,
  describeSubject,
  doneText,
  findOwnForcedState,
  isMachine,
  isSameState,
  type Order,
  orderText,
  STATE_WORDS,
  warningToSentence,
} from "./order.ts";
import { buildOrderCall, type Preview, usePreview } from "./use-preview.ts";

interface ConfirmProps {
  readonly subject: string;
  readonly order: Order;
  readonly close: () => void;
  readonly onDone?: () => void;
  /**
   * Renders the content above the preview. It must show the errors about the fields `for` and
   * `rate`.
   */
  readonly children: (preview: Preview | null, error: Refusal | null) => ComponentChildren;
}

/**
 * An older preview is fetched again before confirming, because traffic and health keep changing.
 */
const PREVIEW_AGE_MS_MAX = 120_000;

export function Confirm({ subject, order, close, onDone, children }: ConfirmProps) {
  // `preview` is the last successful dry run, and may belong to an earlier order. `isCurrent` is
  // true if it belongs to this one (C1). `ask` repeats the dry run, and returns null if that fails.
  const { preview, error, isCurrent, ask } = usePreview(subject, order);
  // Why the last confirmation changed nothing; "" if there is nothing to report.
  const [staleNotice, setStaleNotice] = useState("");
  /** The preview for which the user has ticked "Do it anyway". */
  const [forcedFor, setForcedFor] = useState<Preview | null>(null);

  // While only the terms of the order are edited, the previous preview stays visible.
  const shown = preview?.action === order.action ? preview : null;
  const ownForced = findOwnForcedState(preview?.states ?? [], subject);
  // The order would leave a policy without endpoints in service. `lastLiving` lists those policies.
  const needsForce = shown !== null && shown.result.lastLiving.length > 0;

  const submit = async (): Promise<void> => {
    // `states` are all forced states at the time of the preview, and `tag` is their ETag (C2).
    const { states, tag, atMs } = shown!;
    setStaleNotice("");
    if (Date.now() - atMs > PREVIEW_AGE_MS_MAX) {
      if (await ask()) setStaleNotice("The preview was out of date.");
      return;
    }

    try {
      const call = buildOrderCall(subject, order, { reason: order.reason, force: needsForce }, tag);
      const { data } = await sendApiChange(call);
      close();
      onDone?.();

      // "asked" keeps the message open until the dialog calls `done`.
      const undo = async (done: () => void) => {
        openUndo(subject, ownForced, isMachine(subject) ? null : data.forced, done);
        return "asked";
      };
      showMessage(
        doneText(order.action, ownForced, data),
        canUndo(order, states, data) ? undo : undefined,
        !data.saved || data.shared === false || data.warnings.length > 0,
      );
    } catch (thrown) {
      const { status } = errorToRefusal(thrown);
      // 412: the forced states have changed (C2), so a new preview is shown with what has changed.
      // 422: the order may need `force` by now, and the new preview then has the checkbox for that.
      // Any other error is only shown.
      const next = status === 412 || status === 422 ? await ask() : null;
      if (status === 422 && !needsForce && next !== null && next.result.lastLiving.length > 0)
        return setStaleNotice("The preview was out of date.");
      if (status !== 412) throw thrown;
      if (next !== null) setStaleNotice(changesText(states, next.states));
    }
  };

  const isFieldError = error?.errors.some(({ field }) => ["for", "rate"].includes(field));
  return (
    <Form
      submit={orderText(order.action, ownForced, subject)}
      onSubmit={submit}
      onCancel={close}
      isDangerous={needsForce || order.action === "down"}
      isBlocked={!isCurrent || (needsForce && forcedFor !== shown)}
    >
      {staleNotice !== "" && <StaleNotice text={staleNotice} />}
      {children(preview, error)}
      {!isFieldError && <Problem error={error} />}
      {error !== null && !isFieldError && error.status !== 422 && (
        <p>
          <button type="button" onClick={() => void ask()}>
            Try again
          </button>
        </p>
      )}
      {shown === null && error === null && (
        <p class="empty loading force-waiting">Checking which clients would move…</p>
      )}
      {shown && (error === null || isFieldError) && (
        <Outlook result={shown.result}>
          {needsForce && (
            <Check
              key={shown.atMs}
              name="force"
              label="Do it anyway"
              onInput={(isTicked) => setForcedFor(isTicked ? shown : null)}
            />
          )}
        </Outlook>
      )}
    </Form>
  );
}

/**
 * Whether an order can be undone. Any order but "resume" can, unless its subject is a machine: only
 * then does the result have `endpoints`. For a machine, only a drain can, and only if none of its
 * endpoints had a forced state before.
 */
function canUndo({ action }: Order, before: readonly ForcedStatus[], { endpoints }: ForcedResult) {
  if (endpoints === undefined) return action !== "resume";
  return (
    action === "drain" && endpoints.every((id) => findOwnForcedState(before, id) === undefined)
  );
}

/** Scrolls a notice into view, because the pressed button may be far below it. */
const scrollIntoView = (element: HTMLElement | null): void =>
  element?.scrollIntoView({ block: "nearest" });

function StaleNotice({ text }: { text: string }) {
  return (
    <div class="notice notice-warn" role="alert" ref={scrollIntoView}>
      <p>
        <strong>Nothing was changed.</strong> {text} This is what would move now.
      </p>
    </div>
  );
}

const LOSSES_MAX = 5;
const ENDPOINTS_MAX = 10;

function Outlook({ result, children }: { result: ForcedResult; children: ComponentChildren }) {
  const { lastLiving, warnings, impact, moves, endpoints } = result;
  return (
    <div class="force-outlook">
      {endpoints && <p>Endpoints: {listText(endpoints, ENDPOINTS_MAX)}.</p>}
      {lastLiving.length > 0 && (
        <Notice tone="bad">
          {lastLiving.slice(0, LOSSES_MAX).map(({ policy, why }) => (
            <p key={policy + why}>
              <strong>Policy {policy}:</strong> <Marked text={why} />.
            </p>
          ))}
          {lastLiving.length > LOSSES_MAX && <p>And {lastLiving.length - LOSSES_MAX} more.</p>}
          {children}
        </Notice>
      )}
      {warnings.length > 0 && (
        <Notice tone="warn">
          {warnings.map((warning) => (
            <p key={warning}>
              <Marked text={warningToSentence(warning)} />
            </p>
          ))}
        </Notice>
      )}
      <ImpactView impact={impact} />
      {impact === undefined && moves.length > 0 && (
        <p>Clients move to {[...new Set(moves.flatMap(({ to }) => to))].join(", ") || "no POP"}.</p>
      )}
    </div>
  );
}

/**
 * Opens the dialog that undoes an order. `former` is the subject's forced state before the order,
 * and `resulting` the one after it.
 */
function openUndo(
  subject: string,
  former: ForcedStatus | undefined,
  resulting: ForcedStatus | null,
  onDone: () => void,
) {
  const order: Order = isMachine(subject)
    ? { action: "undrain", terms: {}, reason: "" }
    : buildRestoringOrder(former, Date.now());

  const name = capitalised(describeSubject(subject));
  // The state that comes back; null if there was none, or if its end time has passed.
  const restored = former === undefined || order.action === "auto" ? null : former;
  const details = [restored?.reason, restored?.until && `until ${timeText(restored.until)}`].filter(
    Boolean,
  );
  const text =
    restored === null
      ? `${name} will have no forced state of its own again.`
      : `${name} will be ${STATE_WORDS[restored.state]} again${details.length > 0 ? ` (${details.join(", ")})` : ""}.`;

  const warnOfLaterChanges = (states: readonly ForcedStatus[]) => {
    const current = states.filter((state) => state.subject === subject);
    if (isSameState(current[0], resulting)) return null;
    return (
      <Notice tone="warn">{changesText(resulting === null ? [] : [resulting], current)}</Notice>
    );
  };

  openDialog({
    title: `Undo the change of ${describeSubject(subject)}`,
    isWide: true,
    content: (close) => (
      <Confirm subject={subject} order={order} close={close} onDone={onDone}>
        {(preview) => (
          <>
            <p>{text}</p>
            {preview && warnOfLaterChanges(preview.states)}
          </>
        )}
      </Confirm>
    ),
  });
}
