// SPDX-License-Identifier: Apache-2.0
/**
 * The single modal dialog, and the messages that confirm a change. Any code can show them with
 * `openDialog` and `showMessage`. The shell renders both, so they stay when the row that opened them is
 * redrawn or removed.
 */
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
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

/**
 * Undoes a change. If it only opens a preview, it returns "asked" and calls `done` once the user
 * has confirmed.
 */
type Undo = (done: () => void) => Promise<unknown>;

interface Message {
  readonly id: number;
  readonly text: string;
  readonly undo: Undo | undefined;
}

const MESSAGES_MAX = 3;
const MESSAGE_MS = 8000;

/** The state setter of the mounted `Messages` component. */
let setMessages: (change: (all: readonly Message[]) => readonly Message[]) => void = () => {};

/**
 * Shows a message about a completed change. With `undo` it has an Undo button, and stays until it
 * is dismissed or newer messages push it out.
 */
export function showMessage(text: string, undo?: Undo, stays = undo !== undefined): void {
  lastId += 1;
  const message = { id: lastId, text, undo };
  setMessages((all) => [...all, message].slice(-MESSAGES_MAX));
  if (!stays) setTimeout(() => dismiss(message), MESSAGE_MS);
}

function dismiss(message: Message): void {
  setMessages((all) => all.filter((other) => other !== message));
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
  const { text, undo } = message;
  const runUndo = async (): Promise<void> => {
    const done = (): void => dismiss(message);
    if ((await undo?.(done)) !== "asked") done();
  };
  return (
    <div class="message">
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
