// SPDX-License-Identifier: Apache-2.0
/** Saves a document of the API as a file. A plain link would not send the session of a sign-in link. */
import type { ComponentChildren } from "preact";
import { request } from "../data/client.ts";
import { useAction } from "./form.tsx";
import { Problem } from "./problem.tsx";

/** The browser needs the address until the download has begun. */
const KEPT_MS = 60_000;

export function Download(props: { path: string; file: string; children: ComponentChildren }) {
  const { run, error } = useAction();
  const save = async (): Promise<void> => {
    const { text } = await request({ method: "GET", path: props.path }, { isCostly: true });
    const href = URL.createObjectURL(new Blob([text], { type: "application/octet-stream" }));
    Object.assign(document.createElement("a"), { href, download: props.file }).click();
    setTimeout(() => URL.revokeObjectURL(href), KEPT_MS);
  };

  return (
    <>
      <button type="button" onClick={() => run(save)}>
        {props.children}
      </button>
      <Problem error={error} isBrief />
    </>
  );
}
