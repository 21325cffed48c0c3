// SPDX-License-Identifier: Apache-2.0
/** Starts the console. */
import { render } from "preact";
import { App } from "./shell/app.tsx";

render(<App />, document.getElementById("root")!);
