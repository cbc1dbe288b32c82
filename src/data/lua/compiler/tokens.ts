/** The token stream that the parser reads. */
import { Lexer, type Token } from "./lexer.ts";

/** The parser's place among the tokens, with one of look-ahead. */
export class Tokens {
  readonly lexer: Lexer;
  current: Token;
  /** The line of the token before the current one. */
  lastLine = 1;
  #ahead: Token | undefined;

  constructor(source: string, chunk: string) {
    this.lexer = new Lexer(source, chunk);
    this.current = this.lexer.next();
  }

  fail(message: string): never {
    return this.lexer.fail(message, this.current.text);
  }

  peek(): Token {
    return (this.#ahead ??= this.lexer.next());
  }

  take(): Token {
    const token = this.current;
    this.lastLine = token.line;
    this.current = this.peek();
    this.#ahead = undefined;
    return token;
  }

  is(type: string): boolean {
    return this.current.type === type;
  }

  accept(type: string): boolean {
    const found = this.is(type);
    if (found) this.take();
    return found;
  }

  expect(type: string): Token {
    return this.is(type) ? this.take() : this.fail(`'${type}' expected`);
  }

  name(): string {
    return this.expect("<name>").text;
  }

  close(type: string, opener: string, line: number): void {
    if (this.is(type) || line === this.current.line) this.expect(type);
    else this.fail(`'${type}' expected (to close '${opener}' at line ${line})`);
  }

  list<T>(item: () => T): T[] {
    const items = [item()];
    while (this.accept(",")) items.push(item());
    return items;
  }
}
