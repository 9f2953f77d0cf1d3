#!/usr/bin/env -S node --
import { otaPublish } from '../lib/cli/programs.ts'

void otaPublish()
