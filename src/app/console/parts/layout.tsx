// SPDX-License-Identifier: Apache-2.0
/**
 * Layout components that all views share: the page heading, tabs, cards, notices and lists of
 * facts.
 */
import type { ComponentChildren } from "preact";
import { useEffect, useId } from "preact/hooks";
import type { Tone } from "./words.ts";

interface Parent {
  readonly children?: ComponentChildren;
}

export interface Link {
  readonly title: string;
  readonly href: string;
}

interface ViewProps extends Parent {
  readonly title: string;
  /** A link to the parent view. */
  readonly up?: Link;
  /** Beside the title, such as a state. */
  readonly note?: ComponentChildren;
  readonly actions?: ComponentChildren;
}

/** The frame of a page. It announces its title to the shell by the event "view". */
export function View({ title, up, note, actions, children }: ViewProps) {
  useEffect(() => {
    document.dispatchEvent(new CustomEvent("view", { detail: title }));
  }, [title]);
  return (
    <>
      <div class="view-head">
        {up && (
          <a class="up" href={up.href}>
            {up.title}
          </a>
        )}
        <h1>{title}</h1>
        {note}
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </>
  );
}

/** `current` is the title of the open tab. */
export function Tabs(props: { label: string; tabs: readonly Link[]; current: string }) {
  return (
    <nav class="tabs" aria-label={props.label}>
      {props.tabs.map(({ title, href }) => (
        <a key={href} href={href} aria-current={title === props.current ? "page" : undefined}>
          {title}
        </a>
      ))}
    </nav>
  );
}

interface CardProps extends Parent {
  readonly title: string;
  readonly actions?: ComponentChildren;
  readonly tone?: Tone;
}

export function Card({ title, actions, tone = "", children }: CardProps) {
  const id = useId();
  return (
    <section class={`card ${tone && `card-${tone}`}`} aria-labelledby={id}>
      <div class="card-head">
        <h2 id={id}>{title}</h2>
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </section>
  );
}

/** A list of names and values. Entries without a value are left out. */
export function Facts({ facts }: { facts: Readonly<Record<string, ComponentChildren>> }) {
  const nonEmpty = Object.entries(facts).filter(
    ([, value]) => (value ?? "") !== "" && value !== false,
  );
  return (
    <dl class="facts">
      {nonEmpty.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Notice({ tone = "", children }: Parent & { tone?: Tone }) {
  return <div class={`notice ${tone && `notice-${tone}`}`}>{children}</div>;
}

export function Empty({ children }: Parent) {
  return <p class="empty">{children}</p>;
}
