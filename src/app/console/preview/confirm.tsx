// SPDX-License-Identifier: Apache-2.0
/**
 * Shows what an order would do, and carries it out.
 *
 * Invariants
 *   C1  Only the order whose preview is shown can be confirmed.
 *   C2  It is made only if the forced states are still those of the preview.
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { listText } from "../../../base/common/list-text.ts";
import type { ForcedResult, ForcedStatus } from "../../../state/documents/documents.ts";
import { type Refusal, refusalOf } from "../data/client.ts";
import { change } from "../data/documents.ts";
import { openDialog, tell } from "../parts/dialog.tsx";
import { Check, Form } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { Problem } from "../parts/problem.tsx";
import { Marked } from "../parts/values.tsx";
import { capitalised, timeText } from "../parts/words.ts";
import { ImpactView } from "./impact.tsx";
import {
  changesText,
  doneText,
  isMachine,
  isSameState,
  nameOf,
  type Order,
  orderText,
  ownState,
  restoring,
  STATE_WORDS,
  sentenceOf,
} from "./order.ts";
import { orderPath, type Preview, usePreview } from "./use-preview.ts";

interface ConfirmProps {
  readonly subject: string;
  readonly order: Order;
  readonly close: () => void;
  readonly onDone?: () => void;
  /** What stands above the preview. It shows the errors about the fields `for` and `rate`. */
  readonly children: (preview: Preview | null, error: Refusal | null) => ComponentChildren;
}

/** Traffic and health go on changing while the dialog is open. */
const PREVIEW_AGE_MS_MAX = 120_000;

export function Confirm({ subject, order, close, onDone, children }: ConfirmProps) {
  const { preview, error, isCurrent, ask } = usePreview(subject, order);
  const [news, setNews] = useState("");
  /** The preview for which the box is ticked. */
  const [forcedFor, setForcedFor] = useState<Preview | null>(null);
  const shown = preview?.action === order.action ? preview : null;
  const own = ownState(preview?.states ?? [], subject);
  const needsForce = shown !== null && shown.result.lastLiving.length > 0;
  const submit = async (): Promise<void> => {
    const { states, tag, atMs } = shown!;
    setNews("");
    if (Date.now() - atMs > PREVIEW_AGE_MS_MAX) {
      if (await ask()) setNews("The preview was out of date.");
      return;
    }
    try {
      const path = orderPath(subject, order, { reason: order.reason, force: needsForce });
      const { data } = await change<ForcedResult>("POST", path, { ifMatch: tag });
      close();
      onDone?.();
      const undo = async (done: () => void) => {
        openUndo(subject, own, isMachine(subject) ? null : data.forced, done);
        return "asked";
      };
      tell(doneText(order.action, own, data), canUndo(order, states, data) ? undo : undefined);
    } catch (thrown) {
      const { status } = refusalOf(thrown);
      // After a refusal for lost endpoints, the new preview has the box.
      const next = status === 412 || status === 422 ? await ask() : null;
      if (status !== 412) throw thrown;
      if (next !== null) setNews(changesText(states, next.states));
    }
  };
  const isAtField = error?.errors.some(({ field }) => ["for", "rate"].includes(field));
  return (
    <Form
      submit={orderText(order.action, own, subject)}
      onSubmit={submit}
      onCancel={close}
      isDangerous={needsForce || order.action === "down"}
      isBlocked={!isCurrent || (needsForce && forcedFor !== shown)}
    >
      {news !== "" && <News text={news} />}
      {children(preview, error)}
      {!isAtField && <Problem error={error} />}
      {error !== null && !isAtField && error.status !== 422 && (
        <p>
          <button type="button" onClick={() => void ask()}>
            Try again
          </button>
        </p>
      )}
      {shown === null && error === null && (
        <p class="empty loading force-waiting">Checking which clients would move…</p>
      )}
      {shown && (error === null || isAtField) && (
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

/** The end of a machine's drain is its undo only if none of its endpoints had a state before. */
function canUndo({ action }: Order, before: readonly ForcedStatus[], { endpoints }: ForcedResult) {
  if (endpoints === undefined) return action !== "resume";
  return action === "drain" && endpoints.every((id) => ownState(before, id) === undefined);
}

/** The button that was pressed may be far below. */
const reveal = (element: HTMLElement | null): void => element?.scrollIntoView({ block: "nearest" });

function News({ text }: { text: string }) {
  return (
    <div class="notice notice-warn" role="alert" ref={reveal}>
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
          {warnings.map((one) => (
            <p key={one}>
              <Marked text={sentenceOf(one)} />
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

/** `made`: the state that the change has left. */
function openUndo(
  subject: string,
  former: ForcedStatus | undefined,
  made: ForcedStatus | null,
  onDone: () => void,
) {
  const order: Order = isMachine(subject)
    ? { action: "undrain", terms: {}, reason: "" }
    : restoring(former, Date.now());
  const name = capitalised(nameOf(subject));
  const again = former === undefined || order.action === "auto" ? null : former;
  const details = [again?.reason, again?.until && `until ${timeText(again.until)}`].filter(Boolean);
  const text =
    again === null
      ? `${name} will have no forced state of its own again.`
      : `${name} will be ${STATE_WORDS[again.state]} again${details.length > 0 ? ` (${details.join(", ")})` : ""}.`;
  const others = (states: readonly ForcedStatus[]) => {
    const now = states.filter((one) => one.subject === subject);
    if (isSameState(now[0], made)) return null;
    return <Notice tone="warn">{changesText(made === null ? [] : [made], now)}</Notice>;
  };
  openDialog({
    title: `Undo the change of ${nameOf(subject)}`,
    isWide: true,
    content: (close) => (
      <Confirm subject={subject} order={order} close={close} onDone={onDone}>
        {(preview) => (
          <>
            <p>{text}</p>
            {preview && others(preview.states)}
          </>
        )}
      </Confirm>
    ),
  });
}
