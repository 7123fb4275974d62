import { fileURLToPath } from 'node:url';
import js from '@eslint/js';
import typescript from 'typescript-eslint';

const tsconfigRootDir = fileURLToPath(new URL('.', import.meta.url));

export default typescript.config({
  files: ['**/*.ts'],
  extends: [js.configs.recommended, ...typescript.configs.recommendedTypeChecked],
  languageOptions: { parserOptions: { projectService: true, tsconfigRootDir } },
  rules: { '@typescript-eslint/explicit-module-boundary-types': 'error' },
});
