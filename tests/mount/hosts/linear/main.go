// Checks a history of conditional appends and reads of the end offset with Porcupine.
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
	Call, Return int64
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
	fmt.Println(porcupine.CheckOperationsTimeout(model, history, time.Minute))
}
