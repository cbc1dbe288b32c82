"use client";
import { connectPage } from "kvorum/page";
import { useView } from "kvorum/react";

const app = connectPage("/kvorum", { token: "ada" });

export function Totals({ initial }) {
  const { view } = useView(app.shops, "main", { initial });
  return <p>{`totals: ${view.items.map(({ total }) => total).join()}`}</p>;
}
