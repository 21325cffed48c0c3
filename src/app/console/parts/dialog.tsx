// SPDX-License-Identifier: Apache-2.0
/**
 * The modal dialog, the question before a harmful change, and the messages that confirm a change.
 * Any code can show them with `openDialog`, `askForConsent` and `showMessage`. The shell renders
 * them, so they stay when the row that opened them is redrawn or removed.
 */
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type ConsentQuestion, useConsentQuestion } from "../data/consent.ts";
import { useAction } from "./form.tsx";
import { Problem } from "./problem.tsx";

export interface DialogInput {
  readonly title: string;
  readonly isWide?: boolean;
  /** Returns a component, which may have state. */
  readonly content: (close: () => void) => ComponentChildren;
}

/** The state setter of the mounted `Dialogs` component. */
let setDialog: (dialog: (DialogInput & { readonly id: number }) | null) => void = () => {};
/**
 * The last id given to a dialog or message. The ids serve as keys, so that a new dialog starts with
 * fresh state.
 */
let lastId = 0;

/** Opens a dialog, replacing any that is open. */
export function openDialog(dialog: DialogInput): void {
  lastId += 1;
  setDialog({ ...dialog, id: lastId });
}

export function Dialogs() {
  const [dialog, set] = useState<Parameters<typeof setDialog>[0]>(null);
  setDialog = set;
  const element = useRef<HTMLDialogElement>(null);

  useLayoutEffect(() => {
    const dialogElement = element.current!;
    if (dialog === null) return dialogElement.close();
    if (!dialogElement.open) dialogElement.showModal();
    dialogElement.querySelector<HTMLElement>("input, select, textarea, .buttons button")?.focus();
  }, [dialog]);

  useEffect(() => {
    // Following a link closes the dialog. A changed filter does not: `setQuery` sends a plain
    // `Event`.
    const closeOnNavigation = (event: Event) => event instanceof HashChangeEvent && set(null);
    addEventListener("hashchange", closeOnNavigation);
    return () => removeEventListener("hashchange", closeOnNavigation);
  }, []);

  // A slow request of an earlier dialog must not close this one.
  const close = (): void => set((current) => (current === dialog ? null : current));
  // `onClose` handles a close by the browser, as on Escape. The event comes late, so it is ignored
  // if the element is open again by then.
  return (
    <dialog
      ref={element}
      class={dialog?.isWide ? "wide" : undefined}
      aria-labelledby={dialog === null ? undefined : "dialog-title"}
      onClose={({ currentTarget }) => !currentTarget.open && close()}
    >
      {dialog && (
        <div key={dialog.id}>
          <div class="dialog-head">
            <h2 id="dialog-title">{dialog.title}</h2>
            <button type="button" class="quiet" aria-label="Close" onClick={close}>
              ×
            </button>
          </div>
          {dialog.content(close)}
        </div>
      )}
    </dialog>
  );
}

/** It lies above the dialog with the form, which so keeps what was typed. */
export function Consent() {
  const question = useConsentQuestion();
  return question === undefined ? null : <ConsentDialog {...question} />;
}

function ConsentDialog({ harms, answer }: ConsentQuestion) {
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    element.current!.returnValue = "";
    element.current!.showModal();
  }, [answer]);

  // Both buttons close the dialog as Escape does, so that the browser gives the focus back.
  return (
    <dialog
      ref={element}
      role="alertdialog"
      aria-labelledby="consent-title"
      aria-describedby="consent-harms"
      onClose={({ currentTarget }) => answer(currentTarget.returnValue === "yes")}
    >
      <div class="form">
        <div class="dialog-head">
          <h2 id="consent-title">Make this change anyway?</h2>
        </div>
        <div id="consent-harms" class="notice notice-bad">
          {harms.map((harm) => (
            <p key={harm}>{harm}</p>
          ))}
        </div>
        <div class="buttons">
          <button type="button" onClick={() => element.current!.close()}>
            Go back
          </button>
          <button type="button" class="danger" onClick={() => element.current!.close("yes")}>
            Change it anyway
          </button>
        </div>
      </div>
    </dialog>
  );
}

/**
 * Undoes a change. If it only opens a preview, it returns "asked" and calls `done` once the user
 * has confirmed.
 */
type Undo = (done: () => void) => Promise<unknown>;

interface Message {
  readonly id: number;
  readonly text: string;
  readonly undo: Undo | undefined;
  readonly stays: boolean;
}

const MESSAGES_MAX = 3;
const MESSAGE_MS = 8000;
const UNDO_MS = 30_000;

/** The state setter of the mounted `Messages` component. */
let setMessages: (change: (all: readonly Message[]) => readonly Message[]) => void = () => {};

/**
 * Shows a message about a completed change. With `undo` it has an Undo button, until the next
 * message: that change may have replaced this one. A warning `stays` until it is dismissed or newer
 * messages push it out.
 */
export function showMessage(text: string, undo?: Undo, stays = false): void {
  lastId += 1;
  const message = { id: lastId, text, undo, stays };
  setMessages((all) => {
    const kept = all.filter((old) => old.stays || old.undo === undefined);
    return [...kept.map((old) => ({ ...old, undo: undefined })), message].slice(-MESSAGES_MAX);
  });
}

function dismiss({ id }: Message): void {
  setMessages((all) => all.filter((other) => other.id !== id));
}

export function Messages() {
  const [messages, set] = useState<readonly Message[]>([]);
  setMessages = set;
  return (
    <div class="messages" role="log" aria-label="Messages">
      {messages.map((message) => (
        <OneMessage key={message.id} message={message} />
      ))}
    </div>
  );
}

function OneMessage({ message }: { message: Message }) {
  const { run, isBusy, error } = useAction();
  const { text, undo, stays } = message;
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (stays || isBusy || error !== null) return undefined;
    const expire = (): void => {
      // An undo may wait for its confirmation in a dialog.
      const isAsking = undo !== undefined && document.querySelector("dialog[open]") !== null;
      if (!isAsking && !element.current!.matches(":hover, :focus-within")) dismiss(message);
    };
    const timer = setInterval(expire, undo ? UNDO_MS : MESSAGE_MS);
    return () => clearInterval(timer);
  }, [isBusy, error]);

  const runUndo = async (): Promise<void> => {
    const done = (): void => dismiss(message);
    if ((await undo?.(done)) !== "asked") done();
  };
  return (
    <div ref={element} class="message">
      <p>{text}</p>
      {undo && (
        <button type="button" class="small" aria-disabled={isBusy} onClick={() => run(runUndo)}>
          Undo
        </button>
      )}
      <button type="button" class="quiet" aria-label="Dismiss" onClick={() => dismiss(message)}>
        ×
      </button>
      <Problem error={error} />
    </div>
  );
}
