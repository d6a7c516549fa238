// Checks a history of conditional appends and reads of the end offset with Porcupine.
// With the argument "key", it checks conditional writes to one key and reads of its value.
// Input: one JSON object per line. Output: Ok, Illegal or Unknown.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type operation struct {
	Result       string // ok, EEXIST, ERANGE or read
	Offset       int64  // the expected offset, or the end that was read
	End          int64  // for a key: the offset after the record that was stored or read, or 0
	Deletes      bool   // for a key: the record is a tombstone
	Call, Return int64
}

type keyState struct {
	end      int64 // the offset after the newest record
	valueEnd int64 // the same, but 0 after a tombstone
}

func stepKey(state, input, _ any) (bool, any) {
	key, op := state.(keyState), input.(operation)
	holds := op.Offset == key.end || op.Offset == key.valueEnd
	switch op.Result {
	case "ok":
		next := keyState{op.End, op.End}
		if op.Deletes {
			next.valueEnd = 0
		}
		return holds && op.End > key.end, next
	case "EEXIST":
		return !holds, key
	}
	return op.End == key.valueEnd, key
}

func step(state, input, _ any) (bool, any) {
	end, op := state.(int64), input.(operation)
	switch op.Result {
	case "ok":
		return end == op.Offset, end + 1
	case "EEXIST":
		return end > op.Offset, end
	case "ERANGE":
		return end < op.Offset, end
	}
	return end == op.Offset, end
}

func main() {
	var history []porcupine.Operation
	for in := json.NewDecoder(os.Stdin); in.More(); {
		var op operation
		if err := in.Decode(&op); err != nil {
			panic(err)
		}
		history = append(history, porcupine.Operation{Input: op, Call: op.Call, Return: op.Return})
	}
	model := porcupine.Model{Init: func() any { return int64(0) }, Step: step}
	if len(os.Args) > 1 && os.Args[1] == "key" {
		model = porcupine.Model{Init: func() any { return keyState{} }, Step: stepKey}
	}
	fmt.Println(porcupine.CheckOperationsTimeout(model, history, time.Minute))
}
