// SPDX-License-Identifier: Apache-2.0
/** The view Steering. */
import { View } from "../parts/layout.tsx";

export function Steering(_: { parts: readonly string[] }) {
  return <View title="Steering" />;
}
