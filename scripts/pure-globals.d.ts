/** What every JavaScript host has beyond the language, and the code in `tsconfig.pure.json` may use. */
declare const TextEncoder: new () => { encode(text: string): Uint8Array };
declare const TextDecoder: new (
  encoding?: string,
  options?: { readonly fatal?: boolean; readonly ignoreBOM?: boolean },
) => { decode(bytes?: Uint8Array, options?: { readonly stream?: boolean }): string };
declare function atob(base64: string): string;
declare function btoa(binary: string): string;
