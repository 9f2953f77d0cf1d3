#!/usr/bin/env -S node --enable-source-maps --
import { otaPublish } from '../lib/cli/programs.ts'

void otaPublish()
